import type { PlannedStep } from '../model/plan.js'
import type { Slot } from './expand.js'
import type { Need } from './phases.js'

const isCause = ({ phase, of }: Need, step: PlannedStep, { id, state }: PlannedStep): boolean =>
  state === 'todo' &&
  (of === 'same' ? id === `${phase}/${step.machine}` : id === phase || id.startsWith(`${phase}/`))

/**
 * Adds to observed steps, which are in the order of their dependencies, what the open ones lead to.
 * A step that `follows` an open one is open too. Another one behind an open one is conditional.
 * `earlier`: steps that come before all of them.
 */
export const withConsequences = (
  steps: readonly PlannedStep[],
  slots: readonly Pick<Slot, 'id' | 'follows'>[],
  earlier: readonly PlannedStep[] = [],
): PlannedStep[] => {
  const followed = new Map(slots.map(({ id, follows = [] }) => [id, follows]))
  const named = new Map(earlier.map((step) => [step.id, step]))

  const evaluate = (step: PlannedStep): PlannedStep => {
    const { problem, ...rest } = step
    // The data of a member is no obstacle if an earlier step sets it aside.
    if (step.state === 'todo' || (problem && step.stage !== 'etcd')) return step

    const [cause] =
      followed
        .get(step.id)
        ?.flatMap((need) => [...named.values()].filter((other) => isCause(need, step, other))) ?? []
    if (cause) return { ...rest, state: 'todo', reason: `after: ${cause.title}` }

    return !problem && (earlier.length > 0 || step.needs.some((id) => named.has(id)))
      ? { ...step, conditional: true }
      : step
  }

  return steps.map((observed) => {
    const step = evaluate(observed)
    if (mayRun(step)) named.set(step.id, step)
    return step
  })
}

/** For steps that come after all work of another plan. */
export const asConditional = (steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => (step.state === 'done' ? { ...step, conditional: true } : step))

export const mayRun = ({ state, conditional }: PlannedStep): boolean =>
  state !== 'done' || conditional === true
