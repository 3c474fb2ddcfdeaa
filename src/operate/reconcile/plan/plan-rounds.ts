// Builds the plan of an `apply`. A change has several rounds (passes through all phases) if
// machines join before others leave, or if keys rotate. The first round is planned from the
// observed cluster, and each later one from a forecast of the round before.

import { isDeepStrictEqual } from 'node:util'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import { casExist } from '../../../pki/cas.js'
import { asConditional } from '../../../plan/consequences.js'
import { withSession } from '../../access/find-target.js'
import type { Session } from '../../access/session.js'
import { hasQuorum, withUnfinishedRestore } from '../../backup/unfinished-restore.js'
import { type Baseline, hasPassedAllChecks, listFailedChecks } from '../../change/baseline.js'
import type { ChangeContext } from '../../change/context.js'
import { planTree } from '../../change/engine.js'
import { createFailFastFleet } from '../../change/fail-fast.js'
import { listUnreachableMachines } from '../../change/identify.js'
import { isMachineInCluster } from '../../change/previous-hosts.js'
import { resolveVersionChange } from '../../change/versions.js'
import type { PlanOptions } from '../../options.js'
import { type Draft, withDraft } from '../../state/draft.js'
import type { Bundles } from '../install/bundles-by-architecture.js'
import { getBundleMetadata } from '../install/prepare-bundle.js'
import { withRounds } from './apply-tree.js'
import { buildPreparationTree, planCluster } from './build.js'
import {
  assumeEarlierRound,
  type Forecast,
  planKeyOnlyRound,
  predictFileDigests,
  withoutCompletedSteps,
} from './forecast.js'
import { type ApplyScope, getRoundTarget, type KeyEdit, type Round } from './round.js'

/**
 * Plans all rounds of a change. Key edits are applied to a draft copy of the state directory, so
 * that the guards see their effects.
 */
export const planRounds = (context: ChangeContext<PlanOptions>, scope: ApplyScope): Promise<Plan> =>
  withDraft(context.target.state, async (draft) => {
    const { baseline, target } = context
    await editDraft(draft, scope.edit ? [scope.edit] : [])

    const draftContext = { ...context, target: { ...target, state: draft.state } }
    return withRounds(draftContext, scope, async (rounds) => {
      const forecasts: Forecast[] = []
      for (const round of rounds) {
        const isLast = round === rounds.at(-1)
        forecasts.push(await planRound(context, draft, round, forecasts.at(-1), isLast))
      }

      const plans = forecasts.map(({ plan }) => plan)
      return combinePlans(plans, rounds, baseline)
    })
  })

/**
 * The main plan is that of the last round that applies the cluster file. Earlier rounds are chained
 * under `first`, and the key-only rounds after it are listed in `later`.
 */
const combinePlans = (plans: Plan[], rounds: readonly Round[], baseline: Baseline): Plan => {
  const mainIndex = rounds.findLastIndex(({ keyRecipients }) => !keyRecipients)
  const mainPlan = plans.slice(0, mainIndex + 1).reduce((first, plan) => ({ ...plan, first }))
  const laterPlans = plans.slice(mainIndex + 1)
  const versionChange = resolveVersionChange(baseline)

  return {
    ...mainPlan,
    ...(laterPlans.length > 0 ? { later: laterPlans } : {}),
    ...(baseline.absent.length > 0 ? { leftOut: [...baseline.absent] } : {}),
    ...(versionChange ? { version: { from: versionChange.from, to: versionChange.to } } : {}),
  }
}

const editDraft = async (draft: Draft, edits: readonly KeyEdit[]): Promise<void> => {
  // Without local keys, there is nothing to compare with the machines.
  if (edits.length === 0 || !(await casExist(draft.state.pki))) return
  for (const edit of edits) await draft.edit(({ pki }) => edit(pki, () => {}))
}

const planRound = async (
  { target, options, baseline }: ChangeContext<PlanOptions>,
  draft: Draft,
  requestedRound: Round,
  earlierRound: Forecast | undefined,
  isLast: boolean,
): Promise<Forecast> => {
  const { cluster, aim, keyRecipients } = requestedRound
  await editDraft(draft, requestedRound.keyEdits ?? [])

  const round = earlierRound
    ? requestedRound
    : await withUnfinishedRestore(target, requestedRound, () => hasQuorum(target, options), {
        isPlan: true,
      })

  const roundTarget = getRoundTarget(target, round)
  const draftTarget = {
    ...roundTarget,
    state: draft.state,
    fleet: createFailFastFleet(roundTarget.fleet, baseline),
  }
  const unreachableMachines = cluster.machines.filter(
    (machine) =>
      isMachineInCluster(target.cluster, machine) &&
      listUnreachableMachines(baseline).includes(machine.name),
  )

  const sessionOptions = {
    ...options,
    ...(await getBundleMetadata(cluster)),
    unreachable: unreachableMachines.map(({ name }) => name),
    dataLost: round.dataLost,
    replacesData: round.replacesData,
    renewsInMemory: true,
  }

  // Repeating failed checks would only wait for the same timeouts again.
  const canReuseChecks =
    listFailedChecks(baseline).length > 0 || hasPassedAllChecks(baseline, cluster)
  const baselineChecks = canReuseChecks ? baseline.checks : []
  const isNewVersion = !canReuseChecks && resolveVersionChange(baseline)?.continues === false

  const planPhases = async (
    session: Session,
    preparationSteps: readonly PlannedStep[],
  ): Promise<Plan> => {
    const observe = (): Promise<Plan> =>
      planCluster(session, roundTarget.provider, round, {
        running: earlierRound?.cluster,
        before: baselineChecks,
        isNewVersion,
        prepared: preparationSteps,
      })

    if (!earlierRound) return observe()
    if (keyRecipients && isDeepStrictEqual(cluster, earlierRound.cluster)) {
      return planKeyOnlyRound(earlierRound.phases, keyRecipients)
    }

    const changedMachines = await assumeEarlierRound(session, earlierRound.files)
    return withoutCompletedSteps(await observe(), earlierRound.done, changedMachines)
  }

  return withSession(draftTarget, sessionOptions, async (session) => {
    const preparation = await planTree(session, buildPreparationTree(session, round, noBundles))
    const phases = await planPhases(session, preparation.steps)

    const phaseSteps = earlierRound ? asConditional(phases.steps) : phases.steps
    const steps = [...preparation.steps, ...phaseSteps]
    const pendingIds = steps.filter(({ state }) => state === 'todo').map(({ id }) => id)

    return {
      plan: {
        ...phases,
        stages: [...preparation.stages, ...phases.stages],
        steps,
        ...(aim ? { aim } : {}),
      },
      phases,
      cluster,
      done: new Set([...(earlierRound?.done ?? []), ...pendingIds]),
      files: isLast ? new Map() : await predictFileDigests(session),
    }
  })
}

const noBundle = (): never => {
  throw new Error('a plan builds no bundle')
}

const noBundles: Bundles = {
  for: noBundle,
  main: noBundle,
  kubernetesDigest: noBundle,
  downloadDigests: noBundle,
  getRunner: noBundle,
}
