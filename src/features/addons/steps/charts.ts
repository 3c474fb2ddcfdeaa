// The step that reconciles `spec.addons.charts` with helm. chart-review.ts decides what has to
// change, and moves.ts hands over objects that move between add-ons. The "record" is a Secret that
// lists the releases that quorate has installed.

import { discardError, fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference } from '../../../model/plan.js'
import { combineErrors, ProblemError, problemError } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import { observeThroughApi, requireApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { buildRecordSecret, formatObjectName } from '../../../steps/edits/object-record.js'
import { requireOverwrite, setAsideObjects } from '../../../steps/edits/set-aside.js'
import { applyWithRetry } from '../../../steps/server-side-apply.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { amendRelease, findRelease } from '../client.js'
import { describeUnreadyRelease } from '../observe.js'
import { applyOverDefaults, sendAddonObjects } from './apply.js'
import { changeBrokenWebhooks } from './broken-webhooks.js'
import { hasSecrets } from './chart-input.js'
import { type ManagedRelease, type ReleaseReview, reviewRelease } from './chart-review.js'
import { readManifests, upgradeFlags } from './desired.js'
import { prepareRemovals } from './disabled-components.js'
import { type HelmCall, runHelm } from './helm.js'
import { isReplaceable } from './kinds.js'
import { requireLossesAccepted } from './losses.js'
import { isDeclarationOf, prepareDeparture, takeOverObjects } from './moves.js'
import { runUnlessPodsStuck } from './ready.js'
import {
  isForeignRevision,
  type RecordedRelease,
  readReleases,
  releasesRecord,
  removeFromRevision,
  toRecordedRelease,
} from './releases.js'
import { explainServiceConflict, isAllocationFailure } from './service-conflicts.js'
import { getAddonTimeoutSeconds, isTimeoutExtendable } from './timeout.js'

/**
 * Lists the releases to reconcile. Those removed from the cluster file come last, newest first,
 * because the others may replace them.
 */
const listManagedReleases = async (
  { cluster }: StepContext,
  client: KubernetesClient,
): Promise<ManagedRelease[]> => {
  const record = await readReleases(client)
  const desired = (cluster.addons?.charts ?? []).map((chart) => ({
    chart,
    release: toRecordedRelease(chart),
    recorded: record.get(formatObjectName(toRecordedRelease(chart))),
  }))

  const previous = [...record.values()].filter(
    (recorded) => !desired.some((managedRelease) => managedRelease.recorded === recorded),
  )
  return [
    ...desired,
    ...previous
      .reverse()
      .map((recorded) => ({ release: toRecordedRelease(recorded.metadata), recorded })),
  ]
}

const recordRelease = async (
  ctx: StepContext,
  release: RecordedRelease,
  { isUninstalled = false } = {},
): Promise<void> => {
  const record = await queryApiServer(ctx, readReleases)
  if (isUninstalled) record.delete(formatObjectName(release))
  else record.set(formatObjectName(release), release)

  await applyWithRetry(
    await requireApi(ctx),
    buildRecordSecret(releasesRecord, [...record.values()]),
    ctx.signal,
  )
}

/**
 * Marks a release that a killed command left pending as failed, because helm refuses to change a
 * pending release. This is safe: this command holds the cluster lock, so no other quorate runs
 * helm.
 */
const markInterruptedAsFailed = async (
  client: KubernetesClient,
  { release, recorded }: ManagedRelease,
): Promise<void> => {
  if (!recorded || recorded.revision !== undefined) return

  const [latest] = await findRelease(client, release.metadata)
  if (latest?.status.startsWith('pending-') && !isForeignRevision(latest, recorded)) {
    await amendRelease(client, { ...latest, status: 'failed' })
  }
}

/**
 * Stops an upgrade that would fail halfway on an invalid object. The chart's own hooks, CRDs and
 * webhooks can change the API server's response, so all other cases are left to helm.
 */
const requireValid = async (
  ctx: StepContext,
  { revisions, desired, existing = [] }: ReleaseReview,
): Promise<void> => {
  if (!revisions[0]?.isServerSide || desired?.hasHooks) return

  const dryRun = (client: KubernetesClient, object: KubernetesObject): Promise<unknown> =>
    applyOverDefaults(client, object, { manager: 'helm', dryRun: true }).catch((error: unknown) => {
      if (!(error instanceof ApiError) || error.status === 422) throw error
      discardError(error)
    })

  const objects = existing
    .filter(({ declared, arrives }) => !arrives && isReplaceable(declared))
    .map(({ declared }) => declared)
  await sendAddonObjects(ctx, objects, dryRun, desired?.secrets)
}

/** The timeout for a helm whose progress quorate watches. */
const watchedTimeoutSeconds = 86_400

/**
 * Runs `helm upgrade`. If a pod is stuck, helm would wait until its timeout. This throws
 * addon-not-ready early instead, and leaves the release failed, as helm would.
 */
const upgrade = async (
  ctx: StepContext,
  managedRelease: ManagedRelease,
  { desired, existing = [] }: ReleaseReview,
  call: HelmCall,
): Promise<void> => {
  const startMs = performance.now()

  // A hook that is still running can change the policy. So with hooks, a failure only counts once
  // helm has updated the workload.
  const isApplied = ({ metadata: { uid, generation } }: KubernetesObject): boolean =>
    !desired?.hasHooks ||
    !existing.some(
      ({ live }) => live.metadata.uid === uid && live.metadata.generation === generation,
    )

  const awaitedObjects = managedRelease.chart?.wait === false ? [] : (desired?.objects ?? [])

  // The rollout of a DaemonSet takes longer with every node, and helm's timeout ignores progress.
  // helm would allow the pre-hooks, the objects and the post-hooks one timeout each.
  const isWatched =
    isTimeoutExtendable(ctx) && awaitedObjects.some(({ kind }) => kind === 'DaemonSet')
  const stallMs = (desired?.hasHooks ? 3 : 1) * getAddonTimeoutSeconds(ctx) * 1000
  const helmCall = isWatched ? { ...call, timeoutSeconds: watchedTimeoutSeconds } : call

  const reasons = await runUnlessPodsStuck(
    ctx,
    call.release,
    awaitedObjects,
    isApplied,
    (signal) => runHelm({ ...ctx, signal }, helmCall),
    isWatched ? stallMs : undefined,
  ).catch(async (error: unknown) => {
    const isConflict =
      error instanceof ProblemError && isAllocationFailure(String(error.problem.data.said))
    throw isConflict ? await explainServiceConflict(ctx, error, desired?.objects ?? []) : error
  })
  if (!reasons) return

  await queryApiServer(ctx, (client) => markInterruptedAsFailed(client, managedRelease))
  throw problemError('addon-not-ready', {
    seconds: Math.round((performance.now() - startMs) / 1000),
    reasons,
  })
}

/** Removes objects from the stored revisions of a release, so that helm does not delete them. */
const protectFromDeletion = async (
  ctx: StepContext,
  release: RecordedRelease,
  revisions: ReleaseReview['revisions'],
  staying: readonly KubernetesObject[],
): Promise<void> => {
  const stays = (object: KubernetesObject): boolean =>
    staying.some((live) => isDeclarationOf(object, live))

  for (const revision of revisions) {
    await queryApiServer(ctx, (client) => removeFromRevision(client, release, revision, stays))
  }
}

const changeBrokenChartWebhooks = (
  ctx: StepContext,
  release: RecordedRelease,
  { existing = [], departure, differences = [] }: ReleaseReview,
): Promise<void> => {
  // helm keeps some of the objects that leave a chart.
  const isDeleted = (live: KubernetesObject): boolean =>
    differences.some(({ of, action }) => action === 'delete' && of === formatObjectName(live))

  const changes = [
    ...existing.map(({ live, declared }) => ({ live, desired: declared })),
    ...(departure?.leaving ?? []).filter(isDeleted).map((live) => ({ live })),
  ]
  return changeBrokenWebhooks(ctx, formatObjectName(release), changes, release.metadata.namespace)
}

const reconcileRelease = async (
  ctx: StepContext,
  managedRelease: ManagedRelease,
): Promise<void> => {
  const { release, chart, recorded } = managedRelease
  await queryApiServer(ctx, (client) => markInterruptedAsFailed(client, managedRelease))

  const review = await queryApiServer(ctx, (client) =>
    reviewRelease(ctx, client, managedRelease, false),
  )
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
  requireLossesAccepted(ctx, losses)
  await requireValid(ctx, review)

  if (departure) {
    await prepareDeparture(ctx, formatObjectName(release), departure, chart !== undefined)
  }
  await takeOverObjects(ctx, formatObjectName(release), {
    ...desired,
    objects: existing.filter(({ arrives }) => arrives).map(({ declared }) => declared),
  })
  await setAsideObjects(ctx, existing)
  await changeBrokenChartWebhooks(ctx, release, review)

  const attempt = { revision: (revisions[0]?.revision ?? 0) + 1, digest: input?.digest ?? '' }
  const pendingRecord = {
    ...release,
    attempt,
    hasSecrets: !chart || hasSecrets(chart) || edits.length > 0 || recorded?.hasSecrets === true,
  }
  await recordRelease(ctx, pendingRecord)

  const staying = departure?.staying ?? []
  if (staying.length > 0) await protectFromDeletion(ctx, release, revisions, staying)

  if (!chart || !input) {
    // If objects stay, skip the hooks: they would clean up after an application that keeps running.
    const args = staying.some(({ kind }) => kind !== 'Namespace') ? ['--no-hooks'] : []
    if (revisions.length > 0) {
      await runHelm(ctx, { verb: 'uninstall', release: release.metadata, args })
    }
    return recordRelease(ctx, release, { isUninstalled: true })
  }

  const mayConflict =
    revisions[0]?.isServerSide || existing.some((object) => object.edits.length > 0)
  await upgrade(ctx, { ...managedRelease, recorded: pendingRecord }, review, {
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
        (client) => describeUnreadyRelease(client, release.metadata),
        () => [],
      ),
  })

  const [latest] = await queryApiServer(ctx, (client) => findRelease(client, release.metadata))
  await recordRelease(ctx, {
    ...release,
    revision: latest?.revision ?? 0,
    digest: input.digest,
    hasSecrets: hasSecrets(chart),
  })
}

/**
 * Waits up to 30 s for the namespaces and CRDs of the user's manifests, which are applied in
 * parallel and which a chart may need. A timeout is ignored, because the manifests step reports any
 * failure.
 */
const waitForNamespacesAndCrds = async (ctx: StepContext): Promise<void> => {
  const objects = await readManifests(ctx.cluster).catch(fallBackTo([]))
  const prerequisites = objects.filter(
    ({ kind }) => kind === 'Namespace' || kind === 'CustomResourceDefinition',
  )

  const allExist = async (client: KubernetesClient): Promise<true | undefined> => {
    const liveObjects = await Promise.all(
      prerequisites.map((object) => findLiveObject(client, object)),
    )
    return liveObjects.every(Boolean) || undefined
  }

  await until(
    {
      waitsFor: 'the namespaces and CRDs of your manifests',
      everyMs: 500,
      withinMs: 30_000,
      signal: ctx.signal,
    },
    () => queryApiServer(ctx, allExist),
    () => true,
  )
}

const observeCharts = async (ctx: StepContext, client: KubernetesClient): Promise<StepStatus> => {
  const reviews: ReleaseReview[] = []
  for (const managedRelease of await listManagedReleases(ctx, client)) {
    reviews.push(
      await reviewRelease(ctx, client, managedRelease, true).catch((error: unknown) => {
        // A missing secret of one chart must not hide the losses of another.
        if (!(error instanceof ProblemError)) throw error
        if (error.problem.code !== problemCodes['secret-missing']) throw error

        return {
          reason: `${formatObjectName(managedRelease.release)} cannot be compared without ${error.problem.data.source}`,
          revisions: [],
        }
      }),
    )
  }

  const edits = reviews.flatMap((review) => review.edits ?? [])
  const reason = reviews.flatMap((review) => review.reason ?? []).join('; ')
  if (!reason) return { state: 'done', edits }

  const differences = reviews.flatMap((review) => review.differences ?? [])
  const losses = reviews.flatMap((review) => review.losses ?? [])

  return { state: 'todo', reason, differences, edits, losses }
}

/**
 * Installs, upgrades and uninstalls releases, one after another. A failed release stops only the
 * uninstallations.
 */
export const reconcileCharts: StepWork = {
  observe: async (ctx) => {
    if (await ctx.api(1500)) return observeThroughApi(ctx, (client) => observeCharts(ctx, client))

    const charts = (await ctx.inService()) ? [] : (ctx.cluster.addons?.charts ?? [])
    const differences = charts.map(
      (chart): Difference => ({
        of: formatObjectName(toRecordedRelease(chart)),
        action: 'create',
        lines: [],
      }),
    )

    return { state: 'todo', reason: 'no API server responds', differences }
  },
  run: async (ctx) => {
    await waitForNamespacesAndCrds(ctx)
    // Take over the objects of disabled components. Errors are ignored here, because the step that
    // removes those components reports them.
    await prepareRemovals(ctx, { deletes: false }).catch(fallBackTo(undefined))

    const errors: unknown[] = []
    const managedReleases = await queryApiServer(ctx, (client) => listManagedReleases(ctx, client))
    for (const managedRelease of managedReleases) {
      ctx.signal?.throwIfAborted()
      if (!managedRelease.chart && errors.length > 0) {
        ctx.emit({
          type: 'note',
          level: 'warning',
          text: `${formatObjectName(managedRelease.release)} stays installed, because another release has failed`,
        })
      } else {
        await reconcileRelease(ctx, managedRelease).catch((error: unknown) => errors.push(error))
      }
    }

    if (errors.length > 0) throw combineErrors(errors)
  },
}
