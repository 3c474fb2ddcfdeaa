import { isDeepStrictEqual } from 'node:util'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import { casExist } from '../../../pki/authorities.js'
import { asConditional } from '../../../plan/consequences.js'
import type { Session } from '../../access/session.js'
import { withSession } from '../../access/target.js'
import { hasQuorum, withUnfinishedRestore } from '../../backup/unfinished-restore.js'
import { failuresOf, hasPassed } from '../../change/baseline.js'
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
 * The steps of all rounds of a change. The edits of keys are made to a copy, so the guards see what
 * they lead to.
 */
export const planRounds = (context: Context<PlanOptions>, scope: Scope): Promise<Plan> =>
  withDraft(context.target.state, async (draft) => {
    const { baseline, target } = context
    await editDraft(draft, scope.edit ? [scope.edit] : [])
    return withRounds(
      { ...context, target: { ...target, state: draft.state } },
      scope,
      async (rounds) => {
        const planned: Forecast[] = []
        for (const round of rounds) {
          planned.push(
            await planRound(context, draft, round, planned.at(-1), round === rounds.at(-1)),
          )
        }

        const plans = planned.map(({ plan }) => plan)
        const ofFile = rounds.findLastIndex(({ getsKeys }) => !getsKeys)
        const later = plans.slice(ofFile + 1)
        const change = versionChangeIn(baseline)

        return {
          ...plans.slice(0, ofFile + 1).reduce((first, plan) => ({ ...plan, first })),
          ...(later.length > 0 ? { later } : {}),
          ...(baseline.absent.length > 0 ? { leftOut: [...baseline.absent] } : {}),
          ...(change ? { version: { from: change.from, to: change.to } } : {}),
        }
      },
    )
  })

const editDraft = async (draft: Draft, edits: readonly KeyEdit[]): Promise<void> => {
  // Without keys here, there is nothing to compare with the machines.
  if (edits.length === 0 || !(await casExist(draft.state.pki))) return
  for (const edit of edits) await draft.edit(({ pki }) => edit(pki, () => {}))
}

const planRound = async (
  { target, options, baseline }: Context<PlanOptions>,
  draft: Draft,
  given: Round,
  earlier: Forecast | undefined,
  isLast: boolean,
): Promise<Forecast> => {
  const { cluster, aim, getsKeys } = given
  await editDraft(draft, given.keyEdits ?? [])

  const round = earlier
    ? given
    : await withUnfinishedRestore(target, given, () => hasQuorum(target, options), { isPlan: true })
  const own = targetOfRound(target, round)
  const observed = { ...own, state: draft.state, fleet: failingFast(own.fleet, baseline) }
  const unreachable = cluster.machines.filter(
    (machine) => isIn(target.cluster, machine) && unreachableOf(baseline).includes(machine.name),
  )

  const known = {
    ...options,
    ...(await programsOf(cluster)),
    unreachable: unreachable.map(({ name }) => name),
    dataLost: round.dataLost,
    beginsAgain: round.beginsAgain,
    renewsInMemory: true,
  }

  // Failed checks would only wait for the same timeouts again.
  const before =
    failuresOf(baseline).length > 0 || hasPassed(baseline, cluster) ? baseline.checks : []

  const planPhases = async (session: Session, prepared: readonly PlannedStep[]): Promise<Plan> => {
    const observe = (): Promise<Plan> =>
      planCluster(session, own.provider, round, { running: earlier?.cluster, before, prepared })

    if (!earlier) return observe()
    if (getsKeys && isDeepStrictEqual(cluster, earlier.cluster)) {
      return withOtherKeys(earlier.phases, getsKeys)
    }

    const changed = await assume(session, earlier.files)
    return remaining(await observe(), earlier.done, changed)
  }

  return withSession(observed, known, async (session) => {
    const preparation = await planTree(session, preparationTree(session, round, noBundles))
    const phases = await planPhases(session, preparation.steps)
    const steps = [...preparation.steps, ...(earlier ? asConditional(phases.steps) : phases.steps)]

    return {
      plan: {
        ...phases,
        stages: [...preparation.stages, ...phases.stages],
        steps,
        ...(aim ? { aim } : {}),
      },
      phases,
      cluster,
      done: new Set([
        ...(earlier?.done ?? []),
        ...steps.flatMap(({ id, state }) => (state === 'todo' ? [id] : [])),
      ]),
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
  workplace: noBundle,
}
