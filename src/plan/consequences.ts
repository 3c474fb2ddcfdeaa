// Steps are observed before any of them runs, so one that looks done may become necessary after an
// earlier step. This file predicts such steps for the plan.

import type { PlannedStep } from '../model/plan.js'
import type { Slot } from './expand.js'
import type { Need } from './phases.js'

/** Whether a dependency of `step` refers to the step with this id. */
const refersTo = (need: Need, step: PlannedStep, id: string): boolean => {
  if (need.of === 'same') return id === `${need.phase}/${step.machine}`
  return id === need.phase || id.startsWith(`${need.phase}/`)
}

/**
 * Propagates pending work through a plan. A step that `follows` a pending step becomes pending too.
 * A step that only depends on one becomes conditional: it may have to run. `steps` must be in
 * dependency order, and `earlierSteps` run before all of them.
 */
export const withConsequences = (
  steps: readonly PlannedStep[],
  slots: readonly Pick<Slot, 'id' | 'follows'>[],
  earlierSteps: readonly PlannedStep[] = [],
): PlannedStep[] => {
  const followsByStep = new Map(slots.map(({ id, follows = [] }) => [id, follows]))
  const runnableSteps = new Map(earlierSteps.map((step) => [step.id, step]))

  const findCause = (step: PlannedStep): PlannedStep | undefined => {
    for (const need of followsByStep.get(step.id) ?? []) {
      for (const other of runnableSteps.values()) {
        if (other.state === 'todo' && refersTo(need, step, other.id)) return other
      }
    }

    return undefined
  }

  const evaluate = (step: PlannedStep): PlannedStep => {
    if (step.state === 'todo') return step

    // Only etcd steps can be unblocked: an earlier step may set the member's data aside.
    const { problem, ...unblockedStep } = step
    if (problem && step.stage !== 'etcd') return step

    const cause = findCause(step)
    if (cause) return { ...unblockedStep, state: 'todo', reason: `after: ${cause.title}` }
    if (problem) return step

    const comesAfterChange =
      earlierSteps.length > 0 || step.needs.some((id) => runnableSteps.has(id))
    return comesAfterChange ? { ...step, conditional: true } : step
  }

  return steps.map((observedStep) => {
    const step = evaluate(observedStep)
    if (mayRun(step)) runnableSteps.set(step.id, step)
    return step
  })
}

/** Marks completed steps as conditional, for steps that run after all the work of another plan. */
export const asConditional = (steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => (step.state === 'done' ? { ...step, conditional: true } : step))

export const mayRun = ({ state, conditional }: PlannedStep): boolean =>
  state !== 'done' || conditional === true
