import type { Event } from '../../model/event.js'
import type { FinishedStep } from '../draw/changed-steps.js'
import { createRunState, describeFinishedStep, updateRunState } from './state.js'

/**
 * Collects from the events of a run what each step has changed, by the id of the step. The result
 * of a command has only these ids.
 */
export const collectFinishedSteps = (
  command: string,
): { steps: ReadonlyMap<string, FinishedStep>; take: (event: Event) => void } => {
  const state = createRunState(command, 0)
  const steps = new Map<string, FinishedStep>()

  const take = (event: Event): void => {
    updateRunState(state, event)
    if (event.type !== 'step.done' || !event.changed) return

    const action = describeFinishedStep(state, event) ?? event.title
    steps.set(event.step, { action, machine: event.machine })
  }

  return { steps, take }
}
