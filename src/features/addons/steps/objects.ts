// The step that applies and prunes the built-in add-ons or the user's manifests. Each of the two
// sets has a "record": a Secret with the last applied objects, which shows what to prune. Objects
// that move to another add-on are handed over instead (see moves.ts).

import { mapWithConcurrency } from '../../../base/concurrency.js'
import { discardError } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference, Loss } from '../../../model/plan.js'
import { problem, problemError } from '../../../model/problem.js'
import { observeThroughApi, requireApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import {
  findLiveObject,
  type ObjectReview,
  observeReviewedObjects,
  reviewObjects,
} from '../../../steps/edits/managed-objects.js'
import {
  buildRecordSecret,
  formatObjectName,
  getObjectKey,
  type RecordLocation,
  readRecord,
  toRecordedObject,
} from '../../../steps/edits/object-record.js'
import { setAsideObjects } from '../../../steps/edits/set-aside.js'
import { applyWithRetry } from '../../../steps/server-side-apply.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { addonRecord } from '../observe.js'
import { addonLabel } from '../render/built-in.js'
import {
  applyOverDefaults,
  formatKubectlCommand,
  groupIntoWaves,
  sendAddonObjects,
} from './apply.js'
import { changeBrokenWebhooks } from './broken-webhooks.js'
import {
  applyJob,
  getJobRunKey,
  isJob,
  type JobRuns,
  readJobRuns,
  trackJobRun,
  unfinishedMarker,
} from './jobs.js'
import { findRemovalLosses, requireLossesAccepted } from './losses.js'
import {
  createArrivalTest,
  type Departure,
  isDeclarationOf,
  planDeparture,
  prepareDeparture,
  takeOverObjects,
} from './moves.js'
import { getAddonOwner, pruneLabel, withNewOwner } from './owners.js'
import { type MayStayUnready, waitForReady } from './ready.js'
import { releasesRecord } from './releases.js'
import { getAddonTimeoutSeconds } from './timeout.js'

/** Objects that are applied, recorded and pruned together. */
export interface AddonObjectSet {
  name: 'built-in' | 'manifests'
  /**
   * Objects removed from the set stay in the cluster and the record, for a later command to delete.
   */
  skipsPruning?: true
  /** `client` is absent while no API server responds. */
  objects(ctx: StepContext, client?: KubernetesClient): Promise<KubernetesObject[]>
  /** What a running cluster loses when these objects are added for the first time. */
  findLossesFromAdding?(
    client: KubernetesClient,
    added: readonly KubernetesObject[],
  ): Promise<Loss[]>
  /** Whether the step goes on although this object is not ready. */
  mayStayUnready?: MayStayUnready
  /** Runs when the objects are ready, and the `previous` ones still exist. */
  beforePruning?(ctx: StepContext, previous: readonly KubernetesObject[]): Promise<void>
  /**
   * Removes what previous objects have left on the nodes. They are still recorded then, so an
   * interrupted run continues.
   */
  cleanUp?(ctx: StepContext, previous: readonly KubernetesObject[]): Promise<void>
}

interface SetReview extends Departure {
  /** Each desired object, compared with the live one. */
  reviews: ObjectReview[]
  /** What quorate last applied, by object key. */
  record: Map<string, KubernetesObject>
  /** Recorded objects that are no longer desired. */
  previous: KubernetesObject[]
  /** With `skipsPruning`, those objects are listed here instead of in `previous`. */
  kept: KubernetesObject[]
  /** Desired objects that still belong to another add-on. */
  arriving: KubernetesObject[]
  runs: JobRuns
  /** Completed Jobs. They stay in the record, but are not applied again. */
  complete: KubernetesObject[]
  /** The names of those among them whose outcome nobody has seen. */
  unknown: string[]
  losses: Loss[]
}

const getRecordLocation = ({ name }: AddonObjectSet): RecordLocation => addonRecord(name)

const withLabel = (object: KubernetesObject, key: string, value: string): KubernetesObject => ({
  ...object,
  metadata: { ...object.metadata, labels: { ...object.metadata.labels, [key]: value } },
})

const isPrunable = ({ metadata }: KubernetesObject): boolean =>
  metadata.labels?.[pruneLabel] === 'true'

const howToKeep = (object: KubernetesObject): string =>
  `${formatKubectlCommand('label', object)} ${pruneLabel}-`

const reviewSet = async (
  ctx: StepContext,
  client: KubernetesClient,
  set: AddonObjectSet,
): Promise<SetReview> => {
  const declaredObjects = (await set.objects(ctx, client)).map((object) =>
    withLabel(object, addonLabel, set.name),
  )
  const record = await readRecord(client, getRecordLocation(set))
  const { runs, unknown } = await readJobRuns(client, record, declaredObjects)
  const complete = declaredObjects.filter(
    (object) => isJob(object) && runs[getJobRunKey(object)] === true,
  )
  const objects = declaredObjects.filter((object) => !complete.includes(object))
  const isArriving = createArrivalTest(ctx, client, set.name)
  const arriving: KubernetesObject[] = []

  const asTakenOver = async (live: KubernetesObject): Promise<KubernetesObject> => {
    if (!(await isArriving(live))) return live
    arriving.push(...objects.filter((object) => isDeclarationOf(object, live)))
    return withNewOwner(live, set.name)
  }

  const unlabelledReviews =
    objects.length > 0
      ? await reviewObjects(ctx, client, { record: getRecordLocation(set), objects, asTakenOver })
      : []
  const reviews = unlabelledReviews.map((review) =>
    !review.live || isPrunable(review.live)
      ? { ...review, applied: withLabel(review.applied, pruneLabel, 'true') }
      : review,
  )

  const keys = new Set([...declaredObjects, unfinishedMarker].map(getObjectKey))
  const obsoleteObjects = [...record.values()].filter((object) => !keys.has(getObjectKey(object)))
  const previous = set.skipsPruning ? [] : obsoleteObjects
  const kept = set.skipsPruning ? obsoleteObjects : []

  const liveObjects = await mapWithConcurrency(previous, 8, (object) =>
    findLiveObject(client, object),
  )
  const owned = liveObjects
    .flatMap((live) => live ?? [])
    .filter((live) => getAddonOwner(live) === set.name && !live.metadata.deletionTimestamp)

  const departure = await planDeparture(ctx, client, {
    owner: set.name,
    previous: owned,
    remaining: declaredObjects,
  })

  const losses = await findRemovalLosses(client, ctx.cluster, departure.leaving, howToKeep)
  return {
    ...departure,
    reviews,
    record,
    previous,
    kept,
    arriving,
    runs,
    complete,
    unknown,
    losses,
  }
}

const findAdditionLosses = async (
  ctx: StepContext,
  client: KubernetesClient,
  set: AddonObjectSet,
  { reviews, record }: Pick<SetReview, 'reviews' | 'record'>,
): Promise<Loss[]> => {
  const added = reviews
    .filter(({ live, desired }) => !live && !record.has(getObjectKey(desired)))
    .map(({ desired }) => desired)
  if (!set.findLossesFromAdding || added.length === 0 || !(await ctx.inService())) return []

  return set.findLossesFromAdding(client, added)
}

const observeObjects = async (
  ctx: StepContext,
  client: KubernetesClient,
  set: AddonObjectSet,
): Promise<StepStatus> => {
  const { reviews, record, previous, leaving, arriving, losses } = await reviewSet(ctx, client, set)
  const status = await observeReviewedObjects(client, reviews)
  const deletions = leaving.map(
    (object): Difference => ({ of: formatObjectName(object), action: 'delete', lines: [] }),
  )

  const moves = arriving
    .filter((object) => !status.differences?.some(({ of }) => of === formatObjectName(object)))
    .map(
      (object): Difference => ({
        of: formatObjectName(object),
        action: 'update',
        lines: [`+label ${addonLabel}=${set.name}`],
      }),
    )

  losses.push(...(await findAdditionLosses(ctx, client, set, { reviews, record })))

  const [firstRemoved] = [...leaving, ...previous]
  const reason =
    (status.state === 'todo' && status.reason) ||
    (firstRemoved && `${formatObjectName(firstRemoved)} is no longer in the file`) ||
    (record.has(getObjectKey(unfinishedMarker)) && 'the last change has not finished')
  if (!reason) return status

  const differences = [...(status.differences ?? []), ...moves, ...deletions]
  return { ...status, state: 'todo', reason, differences, losses }
}

/**
 * Waits until no release is left in the namespaces to be deleted. Charts are uninstalled in
 * parallel, and helm fails if the namespace of its release disappears.
 */
const waitForUninstalled = async (
  ctx: StepContext,
  leaving: readonly KubernetesObject[],
): Promise<void> => {
  const namespaces = leaving
    .filter(({ kind }) => kind === 'Namespace')
    .map(({ metadata }) => metadata.name)

  const areUninstalled = async (): Promise<true | undefined> => {
    const releases = await queryApiServer(ctx, (client) => readRecord(client, releasesRecord))
    const isInUse = [...releases.values()].some(({ metadata }) =>
      namespaces.includes(metadata.namespace ?? ''),
    )
    return isInUse ? undefined : true
  }

  await until(
    {
      waitsFor: `the releases in ${namespaces.join(', ')} to be uninstalled`,
      everyMs: 500,
      withinMs: getAddonTimeoutSeconds(ctx) * 1000,
      signal: ctx.signal,
    },
    areUninstalled,
    () => {
      throw problemError('addon-not-ready', {
        seconds: getAddonTimeoutSeconds(ctx),
        reasons: `a release is still installed in ${namespaces.join(' or ')}`,
      })
    },
  )
}

/** Deletes obsolete objects in reverse apply order, so that none outlives an object it needs. */
const prune = async (ctx: StepContext, set: AddonObjectSet): Promise<void> => {
  const setReview = await queryApiServer(ctx, (client) => reviewSet(ctx, client, set))
  const { previous, leaving, losses } = setReview
  requireLossesAccepted(ctx, losses)
  await prepareDeparture(ctx, set.name, setReview)

  const remove = async (objects: readonly KubernetesObject[]): Promise<void> => {
    for (const object of objects) {
      await queryApiServer(ctx, async (client) => {
        // A chart may have taken the object over in the meantime.
        const live = await findLiveObject(client, object)
        if (live && getAddonOwner(live) === set.name) {
          await client.delete(await client.getObjectPath(live), { deadlineMs: 15_000 })
        }
      })
    }
  }

  const [namespacesAndCrds = [], ...laterWaves] = groupIntoWaves(leaving)
  await remove(laterWaves.reverse().flat())
  await waitForUninstalled(ctx, namespacesAndCrds)
  await remove(namespacesAndCrds)

  const sparedObjects = previous.filter(
    (recorded) => !leaving.some((live) => isDeclarationOf(recorded, live)),
  )
  for (const object of sparedObjects) {
    if (await queryApiServer(ctx, (client) => findLiveObject(client, object))) {
      ctx.emit({
        type: 'note',
        level: 'info',
        text: `${formatObjectName(object)} stays: it is in use, or has no label ${pruneLabel}`,
      })
    }
  }
}

/** Applies a set of objects, waits until they are ready, and prunes those no longer in the set. */
export const createObjectSetWork = (set: AddonObjectSet): StepWork => ({
  observe: async (ctx) => {
    if (await ctx.api(1500)) {
      return observeThroughApi(ctx, (client) => observeObjects(ctx, client, set))
    }

    const objects = (await ctx.inService()) ? [] : await set.objects(ctx)
    const differences = objects.map(
      (object): Difference => ({ of: formatObjectName(object), action: 'create', lines: [] }),
    )

    return { state: 'todo', reason: 'no API server responds', differences }
  },
  run: async (ctx) => {
    const { reviews, record, previous, kept, arriving, leaving, runs, complete, unknown, losses } =
      await queryApiServer(ctx, (client) => reviewSet(ctx, client, set))
    const saveRecord = async (objects: KubernetesObject[]): Promise<void> =>
      applyWithRetry(
        await requireApi(ctx),
        buildRecordSecret(getRecordLocation(set), objects),
        ctx.signal,
      )

    // The plan has no losses if no API server responded at that time.
    const additionLosses = await queryApiServer(ctx, (client) =>
      findAdditionLosses(ctx, client, set, { reviews, record }),
    )
    requireLossesAccepted(ctx, [...losses, ...additionLosses])

    await setAsideObjects(ctx, reviews)
    await changeBrokenWebhooks(ctx, set.name, [
      ...reviews.map(({ live, applied }) => ({ live, desired: applied })),
      ...leaving.map((live) => ({ live })),
    ])
    await takeOverObjects(ctx, set.name, { objects: arriving })

    const desired = [
      ...reviews.map((review) => toRecordedObject(review.desired)),
      ...complete,
      ...kept,
    ]
    const applied = reviews.map((review) => review.applied)

    const onState = (live: KubernetesObject): void => {
      const job = isJob(live) && desired.find((object) => isDeclarationOf(object, live))
      if (job) trackJobRun(runs, job, live)
    }

    // New objects are recorded before they exist, so that a killed command leaves none behind.
    let recordedObjects = desired.map((object) => record.get(getObjectKey(object)) ?? object)
    // Jobs are sent in parallel, and an earlier state must not replace a later one.
    let lastSave = Promise.resolve()
    const saveProgress = (): Promise<void> => {
      const save = (): Promise<void> =>
        saveRecord([...recordedObjects, ...previous, { ...unfinishedMarker, runs }])
      lastSave = lastSave.catch(discardError).then(save)
      return lastSave
    }

    const send = (
      client: KubernetesClient,
      object: KubernetesObject,
    ): Promise<KubernetesObject> => {
      const review = isJob(object) && reviews.find((candidate) => candidate.applied === object)
      return review
        ? applyJob(client, review, runs, saveProgress)
        : applyOverDefaults(client, object)
    }

    for (const of of unknown) {
      ctx.emit({
        type: 'warned',
        problem: problem('job-outcome-unknown', { of }, { severity: 'warning' }),
      })
    }

    await saveProgress()
    const results: KubernetesObject[] = []
    try {
      await sendAddonObjects(ctx, applied, async (client, object) =>
        results.push(await send(client, object)),
      )
      recordedObjects = desired
    } finally {
      results.forEach(onState)
      await saveProgress()
    }

    await waitForReady(ctx, results, onState, set.mayStayUnready).finally(
      () => results.some(isJob) && saveProgress(),
    )
    await set.beforePruning?.(ctx, previous)
    if (previous.length > 0) await prune(ctx, set)
    await set.cleanUp?.(ctx, previous)

    if (desired.length > 0) {
      await saveRecord(desired)
    } else {
      await queryApiServer(ctx, (client) =>
        client.delete(`/api/v1/namespaces/kube-system/secrets/${getRecordLocation(set).name}`),
      )
    }
  },
})
