// Assembles a change from what each feature contributes. A stage is a group of phases, a phase is
// one task, and its "work" is the implementation that runs on each machine.

import type { PhaseId } from '../../plan/phase-ids.js'
import type { Stage } from '../../plan/phases.js'
import type { StepWork } from '../../steps/step.js'
import { stepWork } from '../../steps/work.js'
import type { StepTree } from './engine.js'

/** What one feature adds to a change, independently of the other features. */
export interface Contribution
  extends Partial<Pick<StepTree, 'stages' | 'work' | 'isRunning' | 'mayFail'>> {
  /** Wraps the work of another phase, to do something before or after it within the same step. */
  around?: Partial<Record<PhaseId, (work: StepWork) => StepWork>>
}

/**
 * Merges stages and contributions into one tree. If several have work for a phase, the last one
 * wins.
 */
export const buildStepTree = (entries: readonly (Stage | Contribution)[]): StepTree => {
  const contributions = entries.map(
    (entry): Contribution => ('phases' in entry ? { stages: [entry] } : entry),
  )

  const work = { ...stepWork }
  for (const contribution of contributions) Object.assign(work, contribution.work)

  const wrappers = contributions.flatMap(({ around = {} }) => Object.entries(around))
  for (const [phase, wrap] of wrappers) {
    const inner = work[phase]
    if (!inner) throw new Error(`phase ${phase} has no work`)
    if (wrap) work[phase] = wrap(inner)
  }

  return {
    stages: contributions.flatMap(({ stages = [] }) => stages),
    work,
    mayFail: contributions.flatMap(({ mayFail = [] }) => mayFail),
    isRunning: async (machine) => {
      const results = await Promise.all(contributions.map(({ isRunning }) => isRunning?.(machine)))
      return !results.includes(false)
    },
  }
}
