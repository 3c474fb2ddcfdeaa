import type { Effects, InterruptedService, Lane, Risk } from '../model/plan.js'
import type { Problem } from '../model/problem.js'
import type { StepContext } from './context.js'

/** What observing a step finds: it is done, still to do, or blocked by a problem. */
export type StepStatus = Effects & StepState

type StepState =
  | { state: 'done' }
  /** `interrupts` lists the services of this machine that the step briefly interrupts. */
  | { state: 'todo'; reason: string; interrupts?: readonly InterruptedService[] }
  | { state: 'blocked'; problem: Problem }

/** A unit of work. `observe` always runs first, so a step can be repeated, even after a crash. */
export interface Step {
  /** The phase, and the machine if there is one, such as `balancer/start/lb-1`. */
  id: string
  /** The group of phases under which the step is shown. */
  stage: string
  title: string
  machine?: string
  /** The IDs of the steps that must finish first. */
  needs: readonly string[]
  /** Steps in the same lane never run at the same time, except in the lane `any`. */
  lane: Lane
  risk: Risk
  /** The step changes nothing and only waits for the result of others. */
  awaits: boolean
  observe(): Promise<StepStatus>
  run(): Promise<void>
}

/**
 * Implements a phase: `observe` compares a machine with its desired state, and `run` gets it there.
 * `machine` is '' for a cluster-wide phase.
 */
export interface StepWork {
  observe(ctx: StepContext, machine: string): Promise<StepStatus>
  run(ctx: StepContext, machine: string): Promise<void>
}
