import { discardError, fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference } from '../../../model/plan.js'
import { ProblemError, problemError } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import { queryApi, requireApi } from '../../../steps/ask-api.js'
import type { StepContext } from '../../../steps/context.js'
import { declare } from '../../../steps/declare.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { nameOf, recordObject } from '../../../steps/edits/object-record.js'
import { requireOverwrite, setAsideObjects } from '../../../steps/edits/set-aside.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { amendRelease, findRelease } from '../client.js'
import { unreadyOfRelease } from '../observe.js'
import { applyAll, applyOverDefaults } from './apply.js'
import { hasSecrets } from './chart-input.js'
import { type Review, reviewRelease, type Subject } from './chart-review.js'
import { type HelmCall, runHelm } from './helm.js'
import { isReplaceable } from './kinds.js'
import { requireAccepted } from './losses.js'
import { declares, prepareDeparture, takeOver } from './moves.js'
import { unlessRefused } from './ready.js'
import {
  disown,
  isForeign,
  type Recorded,
  readReleases,
  releaseOf,
  releasesRecord,
} from './releases.js'
import { prepareRemovals } from './switched-off.js'
import { readManifests, upgradeFlags } from './wanted.js'

/** Releases that have left the file come last, the newest first: the others may replace them. */
const subjectsOf = async (
  { cluster }: StepContext,
  client: KubernetesClient,
): Promise<Subject[]> => {
  const record = await readReleases(client)
  const desired = (cluster.addons?.charts ?? []).map((chart) => ({
    chart,
    release: releaseOf(chart),
    recorded: record.get(nameOf(releaseOf(chart))),
  }))

  const previous = [...record.values()].filter(
    (recorded) => !desired.some((subject) => subject.recorded === recorded),
  )
  return [
    ...desired,
    ...previous.reverse().map((recorded) => ({ release: releaseOf(recorded.metadata), recorded })),
  ]
}

const save = async (
  ctx: StepContext,
  release: Recorded,
  { isGone = false } = {},
): Promise<void> => {
  const record = await queryApiServer(ctx, readReleases)
  if (isGone) record.delete(nameOf(release))
  else record.set(nameOf(release), release)

  await declare(
    await requireApi(ctx),
    recordObject(releasesRecord, [...record.values()]),
    ctx.signal,
  )
}

/**
 * helm refuses to change a release whose last change was killed. The cluster is locked, so a change
 * of quorate no longer runs.
 */
const forgetKilled = async (
  client: KubernetesClient,
  { release, recorded }: Subject,
): Promise<void> => {
  const [last] =
    recorded && recorded.revision === undefined ? await findRelease(client, release.metadata) : []
  if (last?.status.startsWith('pending-') && !isForeign(last, recorded)) {
    await amendRelease(client, { ...last, status: 'failed' })
  }
}

/**
 * Stops an upgrade that would fail halfway. Its own hooks, kinds and webhooks can change the
 * answer, so helm decides the other cases.
 */
const requireValid = async (
  ctx: StepContext,
  { revisions, desired, existing = [] }: Review,
): Promise<void> => {
  if (!revisions[0]?.isServerSide || desired?.hasHooks) return

  const attempt = (client: KubernetesClient, object: KubernetesObject): Promise<unknown> =>
    applyOverDefaults(client, object, { manager: 'helm', dryRun: true }).catch((error: unknown) => {
      if (!(error instanceof ApiError) || error.status === 422) throw error
      discardError(error)
    })

  const objects = existing.flatMap(({ declared, arrives }) =>
    !arrives && isReplaceable(declared) ? [declared] : [],
  )
  await applyAll(ctx, objects, attempt, desired?.secrets)
}

/**
 * helm would wait until its time is over for pods that cannot be created. Throws addon-not-ready
 * then, and leaves the release failed as helm would.
 */
const upgrade = async (
  ctx: StepContext,
  subject: Subject,
  { desired, existing = [] }: Review,
  call: HelmCall,
): Promise<void> => {
  const startMs = performance.now()

  // A hook that is still running can change the policy.
  const isApplied = ({ metadata: { uid, generation } }: KubernetesObject): boolean =>
    !desired?.hasHooks ||
    !existing.some(
      ({ live }) => live.metadata.uid === uid && live.metadata.generation === generation,
    )

  const awaited = subject.chart?.wait === false ? [] : (desired?.objects ?? [])
  const reasons = await unlessRefused(ctx, awaited, isApplied, (signal) =>
    runHelm({ ...ctx, signal }, call),
  )
  if (!reasons) return

  await queryApiServer(ctx, (client) => forgetKilled(client, subject))
  throw problemError('addon-not-ready', {
    seconds: Math.round((performance.now() - startMs) / 1000),
    reasons,
  })
}

const reconcileRelease = async (ctx: StepContext, subject: Subject): Promise<void> => {
  const { release, chart, recorded } = subject
  await queryApiServer(ctx, (client) => forgetKilled(client, subject))

  const review = await queryApiServer(ctx, (client) => reviewRelease(ctx, client, subject, false))
  const {
    reason,
    revisions,
    input,
    desired,
    departure,
    existing = [],
    edits = [],
    losses = [],
  } = review

  if (!reason) return

  requireOverwrite(ctx, edits)
  requireAccepted(ctx, losses)
  await requireValid(ctx, review)
  if (departure) await prepareDeparture(ctx, nameOf(release), departure, chart !== undefined)
  await takeOver(ctx, nameOf(release), {
    ...desired,
    objects: existing.flatMap(({ declared, arrives }) => (arrives ? [declared] : [])),
  })
  await setAsideObjects(ctx, existing)

  const attempt = { revision: (revisions[0]?.revision ?? 0) + 1, digest: input?.digest ?? '' }
  const begun = {
    ...release,
    attempt,
    hasSecrets: !chart || hasSecrets(chart) || edits.length > 0 || recorded?.hasSecrets === true,
  }

  await save(ctx, begun)
  const staying = departure?.staying ?? []
  const stays = (object: KubernetesObject): boolean =>
    staying.some((live) => declares(object, live))

  if (staying.length > 0) {
    for (const revision of revisions) {
      await queryApiServer(ctx, (client) => disown(client, release, revision, stays))
    }
  }

  if (!chart || !input) {
    // The hooks would clean up after an application that goes on running.
    const args = staying.some(({ kind }) => kind !== 'Namespace') ? ['--no-hooks'] : []
    if (revisions.length > 0) {
      await runHelm(ctx, { verb: 'uninstall', release: release.metadata, args })
    }
    return save(ctx, release, { isGone: true })
  }

  const mayConflict =
    revisions[0]?.isServerSide || existing.some((object) => object.edits.length > 0)
  await upgrade(ctx, { ...subject, recorded: begun }, review, {
    ...input,
    verb: 'upgrade',
    release: release.metadata,
    args: [
      ...input.args,
      ...upgradeFlags,
      ...(chart.wait === false ? [] : ['--wait']),
      ...(ctx.overwrite && mayConflict ? ['--force-conflicts'] : []),
    ],
    explain: () =>
      queryApiServer(
        ctx,
        (client) => unreadyOfRelease(client, release.metadata),
        () => [],
      ),
  })

  const [last] = await queryApiServer(ctx, (client) => findRelease(client, release.metadata))
  await save(ctx, {
    ...release,
    revision: last?.revision ?? 0,
    digest: input.digest,
    hasSecrets: hasSecrets(chart),
  })
}

/**
 * The manifests are applied at the same time. Their namespaces and kinds come first, and a chart
 * may need them. Their own step reports failures.
 */
const waitForKinds = async (ctx: StepContext): Promise<void> => {
  const objects = await readManifests(ctx.cluster).catch(fallBackTo([]))
  const needed = objects.filter(
    ({ kind }) => kind === 'Namespace' || kind === 'CustomResourceDefinition',
  )

  const exist = async (client: KubernetesClient): Promise<true | undefined> =>
    (await Promise.all(needed.map((object) => findObject(client, object)))).every(Boolean) ||
    undefined

  await until(
    { everyMs: 500, withinMs: 30_000, signal: ctx.signal },
    () => queryApiServer(ctx, exist),
    () => true,
  )
}

const observeCharts = async (ctx: StepContext, client: KubernetesClient): Promise<StepStatus> => {
  const reviews: Review[] = []
  for (const subject of await subjectsOf(ctx, client)) {
    reviews.push(
      await reviewRelease(ctx, client, subject, true).catch((error: unknown) => {
        // A missing secret of one chart must not hide the losses of another.
        if (
          !(error instanceof ProblemError) ||
          error.problem.code !== problemCodes['secret-missing']
        ) {
          throw error
        }

        return {
          reason: `${nameOf(subject.release)} cannot be compared without ${error.problem.data.source}`,
          revisions: [],
        }
      }),
    )
  }

  const edits = reviews.flatMap((found) => found.edits ?? [])
  const reason = reviews.flatMap((found) => found.reason ?? []).join('; ')
  if (!reason) return { state: 'done', edits }

  const [differences, losses] = [
    reviews.flatMap((found) => found.differences ?? []),
    reviews.flatMap((found) => found.losses ?? []),
  ]

  return { state: 'todo', reason, differences, edits, losses }
}

/**
 * Installs, upgrades and uninstalls releases, one after another. One that fails stops only the
 * uninstallations.
 */
export const reconcileCharts: StepWork = {
  observe: async (ctx) => {
    if (await ctx.api(1500)) return queryApi(ctx, (client) => observeCharts(ctx, client))

    const charts = (await ctx.inService()) ? [] : (ctx.cluster.addons?.charts ?? [])
    const differences = charts.map(
      (chart): Difference => ({ of: nameOf(releaseOf(chart)), action: 'create', lines: [] }),
    )

    return { state: 'todo', reason: 'no API server answers', differences }
  },
  run: async (ctx) => {
    await waitForKinds(ctx)
    // The step that removes them reports failures.
    await prepareRemovals(ctx, { deletes: false }).catch(fallBackTo(undefined))

    const errors: unknown[] = []
    for (const subject of await queryApiServer(ctx, (client) => subjectsOf(ctx, client))) {
      ctx.signal?.throwIfAborted()
      if (!subject.chart && errors.length > 0) {
        ctx.emit({
          type: 'note',
          level: 'warning',
          text: `${nameOf(subject.release)} stays installed, because another release has failed`,
        })
      } else {
        await reconcileRelease(ctx, subject).catch((error: unknown) => errors.push(error))
      }
    }

    if (errors.length > 0) throw new AggregateError(errors)
  },
}
