import { listPlanRounds, type Plan } from '../../../model/plan.js'
import type { ChangeContext } from '../../change/context.js'
import { sumClientFigures } from '../../change/measured-change.js'
import { sumStageTimes } from '../../change/stages.js'
import type { ApplyOptions } from '../../options.js'
import { withRounds } from '../plan/apply-tree.js'
import { type ApplyScope, getRoundTarget } from '../plan/round.js'
import { type ApplyResult, runRound } from './run-round.js'

/**
 * Reconciles the cluster with the target, one round after another. Each round runs only the steps
 * in its part of `plan`.
 */
export const runRounds = async (
  context: ChangeContext<ApplyOptions>,
  scope: ApplyScope,
  plan: Plan | undefined,
): Promise<ApplyResult> => {
  const { target, options } = context
  const plans = plan ? listPlanRounds(plan) : []
  await scope.edit?.(target.state.pki, options.emit)

  return withRounds(context, scope, async (rounds) => {
    const results: ApplyResult[] = []
    for (const [i, round] of rounds.entries()) {
      if (round.isDue && !(await round.isDue())) break

      if (round.aim) options.emit({ type: 'note', level: 'info', text: round.aim })
      round.previous?.target.fleet.guard?.(options.requireLock)

      const roundPlan = plan && (plans[i] ?? { steps: [] })
      const roundContext = { ...context, target: getRoundTarget(target, round) }
      results.push(await runRound(roundContext, round, roundPlan))
      await round.recordCompletion?.(target.state.pki, options.emit)
    }

    return results.reduce(mergeResults)
  })
}

const mergeResults = (first: ApplyResult, second: ApplyResult): ApplyResult => {
  const changes = [...first.changes, ...second.changes]
  const clients = sumClientFigures([...(first.clients ?? []), ...(second.clients ?? [])])

  return {
    ...second,
    ...(clients.length > 0 ? { clients } : {}),
    changes,
    changed: changes.length,
    ms: first.ms + second.ms,
    stages: sumStageTimes(first.stages, second.stages),
    alreadyUp: changes.length === 0,
  }
}
