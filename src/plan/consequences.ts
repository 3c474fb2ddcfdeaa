import type { PlannedStep } from '../model/plan.js'
import type { Slot } from './expand.js'

/**
 * Adds to observed steps, which are in the order of their dependencies, what the open ones lead to. A step that `follows` an open one is open too.
 * Another one behind an open one is conditional.
 */
export const withConsequences = (steps: readonly PlannedStep[], slots: readonly Pick<Slot, 'id' | 'follows'>[]): PlannedStep[] => {
  const followed = new Map(slots.map(({ id, follows = [] }) => [id, follows]))
  const named = new Map<string, PlannedStep>()
  const judge = (step: PlannedStep): PlannedStep => {
    if (step.state !== 'done') return step
    const cause = followed.get(step.id)?.find((id) => named.get(id)?.state === 'todo')
    if (cause) return { ...step, state: 'todo', reason: `after: ${named.get(cause)?.title}` }
    return step.needs.some((id) => named.has(id)) ? { ...step, conditional: true } : step
  }
  return steps.map((observed) => {
    const step = judge(observed)
    if (mayRun(step)) named.set(step.id, step)
    return step
  })
}

/** For steps that come after all work of another plan. */
export const asConditional = (steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.map((step) => (step.state === 'done' ? { ...step, conditional: true } : step))

export const mayRun = ({ state, conditional }: PlannedStep): boolean => state !== 'done' || conditional === true
