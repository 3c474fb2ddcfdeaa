import type { Effects, Interrupted, Lane, Risk } from '../model/plan.js'
import type { Problem } from '../model/problem.js'
import type { StepContext } from './context.js'

/** Observed state of a step: done, missing, or blocked. */
export type StepStatus = Effects & State

type State =
  | { state: 'done' }
  /**
   * `interrupts`: functions that this machine provides now and that the step interrupts for a
   * moment.
   */
  | { state: 'todo'; reason: string; interrupts?: readonly Interrupted[] }
  | { state: 'blocked'; problem: Problem }

/** A unit of work. `observe` always runs first, so a step can be repeated, even after a crash. */
export interface Step {
  id: string
  stage: string
  title: string
  machine?: string
  needs: readonly string[]
  lane: Lane
  risk: Risk
  /** The step changes nothing and only waits for the result of others. */
  awaits: boolean
  observe(): Promise<StepStatus>
  run(): Promise<void>
}

/** The work of a phase on one machine. `machine` is '' for a phase of the whole cluster. */
export interface StepWork {
  observe(ctx: StepContext, machine: string): Promise<StepStatus>
  run(ctx: StepContext, machine: string): Promise<void>
}
