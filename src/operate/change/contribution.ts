import type { PhaseId } from '../../plan/phase-ids.js'
import type { Stage } from '../../plan/phases.js'
import type { StepWork } from '../../steps/step.js'
import { stepWork } from '../../steps/work.js'
import type { Tree } from './engine.js'

/** What a feature adds to a change. It does not see what the others add. */
export interface Contribution
  extends Partial<Pick<Tree, 'stages' | 'work' | 'isRunning' | 'mayFail'>> {
  /** Work before and after that of another phase, within its step. */
  around?: Partial<Record<PhaseId, (work: StepWork) => StepWork>>
}

/** One tree of stages and contributions. If several have work for a phase, the last one counts. */
export const treeOf = (entries: readonly (Stage | Contribution)[]): Tree => {
  const contributions = entries.map(
    (entry): Contribution => ('phases' in entry ? { stages: [entry] } : entry),
  )

  const work = { ...stepWork }
  for (const contribution of contributions) Object.assign(work, contribution.work)
  for (const [phase, wrap] of contributions.flatMap(({ around = {} }) => Object.entries(around))) {
    const inner = work[phase]
    if (!inner) throw new Error(`phase ${phase} has no work`)
    if (wrap) work[phase] = wrap(inner)
  }

  return {
    stages: contributions.flatMap(({ stages = [] }) => stages),
    work,
    mayFail: contributions.flatMap(({ mayFail = [] }) => mayFail),
    isRunning: async (machine) =>
      !(await Promise.all(contributions.map(({ isRunning }) => isRunning?.(machine)))).includes(
        false,
      ),
  }
}
