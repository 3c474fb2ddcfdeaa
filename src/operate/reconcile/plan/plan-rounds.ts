import { isDeepStrictEqual } from 'node:util'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import { casExist } from '../../../pki/authorities.js'
import { asConditional } from '../../../plan/consequences.js'
import type { Session } from '../../access/session.js'
import { withSession } from '../../access/target.js'
import { hasQuorum, withUnfinishedRestore } from '../../backup/unfinished-restore.js'
import { type Baseline, failuresOf, hasPassed } from '../../change/baseline.js'
import type { Context } from '../../change/context.js'
import { planTree } from '../../change/engine.js'
import { failingFast } from '../../change/fail-fast.js'
import { isIn } from '../../change/former-hosts.js'
import { unreachableOf } from '../../change/identify.js'
import { versionChangeIn } from '../../change/versions.js'
import type { PlanOptions } from '../../options.js'
import { type Draft, withDraft } from '../../state/draft.js'
import type { Bundles } from '../install/bundles-by-architecture.js'
import { programsOf } from '../install/prepare-bundle.js'
import { withRounds } from './apply-tree.js'
import { planCluster, preparationTree } from './build.js'
import { assume, type Forecast, filesAfter, remaining, withOtherKeys } from './forecast.js'
import { type KeyEdit, type Round, type Scope, targetOfRound } from './round.js'

/**
 * Plans all rounds of a change. Key edits are applied to a draft copy of the state directory, so
 * that the guards see their effects.
 */
export const planRounds = (context: Context<PlanOptions>, scope: Scope): Promise<Plan> =>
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
  const mainIndex = rounds.findLastIndex(({ getsKeys }) => !getsKeys)
  const mainPlan = plans.slice(0, mainIndex + 1).reduce((first, plan) => ({ ...plan, first }))
  const laterPlans = plans.slice(mainIndex + 1)
  const versionChange = versionChangeIn(baseline)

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
  { target, options, baseline }: Context<PlanOptions>,
  draft: Draft,
  requestedRound: Round,
  earlierRound: Forecast | undefined,
  isLast: boolean,
): Promise<Forecast> => {
  const { cluster, aim, getsKeys } = requestedRound
  await editDraft(draft, requestedRound.keyEdits ?? [])

  const round = earlierRound
    ? requestedRound
    : await withUnfinishedRestore(target, requestedRound, () => hasQuorum(target, options), {
        isPlan: true,
      })

  const roundTarget = targetOfRound(target, round)
  const draftTarget = {
    ...roundTarget,
    state: draft.state,
    fleet: failingFast(roundTarget.fleet, baseline),
  }
  const unreachableMachines = cluster.machines.filter(
    (machine) => isIn(target.cluster, machine) && unreachableOf(baseline).includes(machine.name),
  )

  const sessionOptions = {
    ...options,
    ...(await programsOf(cluster)),
    unreachable: unreachableMachines.map(({ name }) => name),
    dataLost: round.dataLost,
    beginsAgain: round.beginsAgain,
    renewsInMemory: true,
  }

  // Repeating failed checks would only wait for the same timeouts again.
  const canReuseChecks = failuresOf(baseline).length > 0 || hasPassed(baseline, cluster)
  const baselineChecks = canReuseChecks ? baseline.checks : []

  const planPhases = async (
    session: Session,
    preparationSteps: readonly PlannedStep[],
  ): Promise<Plan> => {
    const observe = (): Promise<Plan> =>
      planCluster(session, roundTarget.provider, round, {
        running: earlierRound?.cluster,
        before: baselineChecks,
        prepared: preparationSteps,
      })

    if (!earlierRound) return observe()
    if (getsKeys && isDeepStrictEqual(cluster, earlierRound.cluster)) {
      return withOtherKeys(earlierRound.phases, getsKeys)
    }

    const changedMachines = await assume(session, earlierRound.files)
    return remaining(await observe(), earlierRound.done, changedMachines)
  }

  return withSession(draftTarget, sessionOptions, async (session) => {
    const preparation = await planTree(session, preparationTree(session, round, noBundles))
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
      files: isLast ? new Map() : await filesAfter(session),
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
  getRunner: noBundle,
}
