// Plans and step events for simple commands, such as `machine drain`, that list their steps
// directly instead of expanding phases into a dependency graph.

import type { Plan, Risk } from '../../model/plan.js'
import { toPlannedStep } from '../../run/runner.js'
import type { StepStatus } from '../../steps/step.js'
import type { CommandOptions } from '../options.js'
import type { Command } from './command.js'
import type { ChangeContext } from './context.js'

/** A step of a command without phases. Its ID begins with the name of its stage. */
export interface ListedStep {
  id: string
  title: string
  machine?: string
  risk?: Risk
}

export const requestedStatus: StepStatus = { state: 'todo', reason: 'requested' }

/** Builds a plan from independent steps. All of their stages get the same `title`. */
export const planListedSteps = (
  cluster: string,
  title: string,
  steps: readonly ListedStep[],
  status: StepStatus = requestedStatus,
): Plan => {
  const plannedSteps = steps.map((step) => {
    const [stage = ''] = step.id.split('/')
    return toPlannedStep({ stage, needs: [], lane: 'any', risk: 'none', ...step }, status)
  })

  const stageIds = new Set(plannedSteps.map(({ stage }) => stage))
  const stages = [...stageIds].map((id) => ({ id, title }))
  return { v: 1, cluster, stages, steps: plannedSteps, batches: [] }
}

/**
 * Adds a plan and step events to a command whose whole work is one step. The command reports its
 * own failures.
 */
export const createSingleStepCommand = <Result, Options extends CommandOptions>(
  step: ListedStep & { observe?: (context: ChangeContext<Options>) => Promise<StepStatus> },
  command: Omit<Command<Result, Options>, 'plan'>,
): Command<Result, Options> => ({
  ...command,

  plan: async (context) => {
    const status = await step.observe?.(context)
    return planListedSteps(context.target.cluster.name, `quorate ${command.verb}`, [step], status)
  },

  run: async (context, plan) => {
    const { emit } = context.options
    const eventFields = {
      step: step.id,
      title: step.title,
      ...(step.machine === undefined ? {} : { machine: step.machine }),
    }

    const startedMs = performance.now()
    emit({ type: 'step.started', ...eventFields })

    const result = await command.run(context, plan)
    emit({
      type: 'step.done',
      ...eventFields,
      ms: performance.now() - startedMs,
      changed: command.getOutcome(result).changed > 0,
    })

    return result
  },
})
