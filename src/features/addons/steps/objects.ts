import { mapFewAtOnce } from '../../../base/few-at-once.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference, Loss } from '../../../model/plan.js'
import { problemError } from '../../../model/problem.js'
import { queryApi, requireApi } from '../../../steps/ask-api.js'
import type { StepContext } from '../../../steps/context.js'
import { declare } from '../../../steps/declare.js'
import {
  findObject,
  type ObjectReview,
  reviewObjects,
  seenOf,
} from '../../../steps/edits/managed-objects.js'
import {
  asRecorded,
  keyOf,
  nameOf,
  type RecordPlace,
  readRecord,
  recordObject,
} from '../../../steps/edits/object-record.js'
import { setAsideObjects } from '../../../steps/edits/set-aside.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { addonRecord, hasCondition } from '../observe.js'
import { addonLabel } from '../render/built-in.js'
import { applyAll, applyOverDefaults, inWaves, kubectlFor, timeoutSecondsOf } from './apply.js'
import { isJob, type Runs, runKeyOf, runsOf, unfinished } from './jobs.js'
import { removalLosses, requireAccepted } from './losses.js'
import {
  arrivalsAt,
  type Departure,
  declares,
  departureOf,
  prepareDeparture,
  takeOver,
} from './moves.js'
import { handedOver, ownerOf, pruneLabel } from './owners.js'
import { waitForReady } from './ready.js'
import { releasesRecord } from './releases.js'

export interface AddonObjects {
  name: 'built-in' | 'manifests'
  /**
   * Objects that have left the set stay, also in the record, so that a later command deletes them.
   */
  keepsFormer?: true
  /** `client` is absent while no API server answers. */
  objects(ctx: StepContext, client?: KubernetesClient): Promise<KubernetesObject[]>
  /** What a cluster in service loses through objects that it has never had. */
  lossesThrough?(client: KubernetesClient, added: readonly KubernetesObject[]): Promise<Loss[]>
  /**
   * Removes what previous objects have left on the nodes. They are still recorded then, so an
   * interrupted run continues.
   */
  cleanUp?(ctx: StepContext, previous: readonly KubernetesObject[]): Promise<void>
}

interface Discovery extends Departure {
  reviews: ObjectReview[]
  record: Map<string, KubernetesObject>
  /** Recorded objects that are no longer wanted. */
  previous: KubernetesObject[]
  /** The same with `keepsFormer`. */
  kept: KubernetesObject[]
  /** Wanted objects that still belong to another add-on. */
  arriving: KubernetesObject[]
  runs: Runs
  /** Jobs that are complete. They are only recorded. */
  complete: KubernetesObject[]
  losses: Loss[]
}

const placeOf = ({ name }: AddonObjects): RecordPlace => addonRecord(name)

const withLabel = (object: KubernetesObject, key: string, value: string): KubernetesObject => ({
  ...object,
  metadata: { ...object.metadata, labels: { ...object.metadata.labels, [key]: value } },
})

const isOurs = ({ metadata }: KubernetesObject): boolean => metadata.labels?.[pruneLabel] === 'true'

const howToKeep = (object: KubernetesObject): string =>
  `${kubectlFor('label', object)} ${pruneLabel}-`

const discovery = async (
  ctx: StepContext,
  client: KubernetesClient,
  set: AddonObjects,
): Promise<Discovery> => {
  const all = (await set.objects(ctx, client)).map((object) =>
    withLabel(object, addonLabel, set.name),
  )
  const record = await readRecord(client, placeOf(set))
  const runs = await runsOf(client, record, all)
  const complete = all.filter((object) => isJob(object) && runs[runKeyOf(object)] === true)
  const objects = all.filter((object) => !complete.includes(object))
  const arrives = arrivalsAt(ctx, client, set.name)
  const arriving: KubernetesObject[] = []

  const asTakenOver = async (live: KubernetesObject): Promise<KubernetesObject> => {
    if (!(await arrives(live))) return live
    arriving.push(...objects.filter((object) => declares(object, live)))
    return handedOver(live, set.name)
  }

  const reviews = (
    objects.length > 0
      ? await reviewObjects(ctx, client, { record: placeOf(set), objects, asTakenOver })
      : []
  ).map((review) =>
    !review.live || isOurs(review.live)
      ? { ...review, applied: withLabel(review.applied, pruneLabel, 'true') }
      : review,
  )

  const keys = new Set([...all, unfinished].map(keyOf))
  const unwanted = [...record.values()].filter((object) => !keys.has(keyOf(object)))
  const [previous, kept] = set.keepsFormer ? [[], unwanted] : [unwanted, []]
  const owned = (await mapFewAtOnce(previous, 8, (object) => findObject(client, object))).flatMap(
    (live) =>
      live && ownerOf(live) === set.name && !live.metadata.deletionTimestamp ? [live] : [],
  )

  const departure = await departureOf(ctx, client, {
    owner: set.name,
    previous: owned,
    remaining: all,
  })

  const losses = await removalLosses(client, ctx.cluster, departure.leaving, howToKeep)
  return { ...departure, reviews, record, previous, kept, arriving, runs, complete, losses }
}

const observeObjects = async (
  ctx: StepContext,
  client: KubernetesClient,
  set: AddonObjects,
): Promise<StepStatus> => {
  const { reviews, record, previous, leaving, arriving, losses } = await discovery(ctx, client, set)
  const seen = await seenOf(client, reviews)
  const deleted = leaving.map(
    (object): Difference => ({ of: nameOf(object), action: 'delete', lines: [] }),
  )

  const moved = arriving
    .filter((object) => !seen.differences?.some(({ of }) => of === nameOf(object)))
    .map(
      (object): Difference => ({
        of: nameOf(object),
        action: 'update',
        lines: [`+label ${addonLabel}=${set.name}`],
      }),
    )

  const added = reviews.flatMap(({ live, desired }) =>
    live || record.has(keyOf(desired)) ? [] : [desired],
  )

  // Only the plan asks: while the step runs, the manifests of the same change add their objects.
  if (set.lossesThrough && added.length > 0 && (await ctx.inService())) {
    losses.push(...(await set.lossesThrough(client, added)))
  }

  const [first] = [...leaving, ...previous]
  const reason =
    (seen.state === 'todo' && seen.reason) ||
    (first && `${nameOf(first)} is no longer in the file`) ||
    (record.has(keyOf(unfinished)) && 'the last change has not finished')

  return reason
    ? {
        ...seen,
        state: 'todo',
        reason,
        differences: [...(seen.differences ?? []), ...moved, ...deleted],
        losses,
      }
    : seen
}

/** The charts leave at the same time, and helm fails if the namespace of its release disappears. */
const waitForUninstalled = async (
  ctx: StepContext,
  leaving: readonly KubernetesObject[],
): Promise<void> => {
  const namespaces = leaving.flatMap(({ kind, metadata }) =>
    kind === 'Namespace' ? [metadata.name] : [],
  )

  const areFree = async (): Promise<true | undefined> => {
    const releases = await queryApiServer(ctx, (client) => readRecord(client, releasesRecord))
    return (
      [...releases.values()].every(
        ({ metadata }) => !namespaces.includes(metadata.namespace ?? ''),
      ) || undefined
    )
  }

  await until(
    { everyMs: 500, withinMs: timeoutSecondsOf(ctx) * 1000, signal: ctx.signal },
    areFree,
    () => {
      throw problemError('addon-not-ready', {
        seconds: timeoutSecondsOf(ctx),
        reasons: `a release is still installed in ${namespaces.join(' or ')}`,
      })
    },
  )
}

/** In reverse order, so that nothing is left that needs a deleted object. */
const prune = async (ctx: StepContext, set: AddonObjects): Promise<void> => {
  const found = await queryApiServer(ctx, (client) => discovery(ctx, client, set))
  const { previous, leaving, losses } = found
  requireAccepted(ctx, losses)
  await prepareDeparture(ctx, set.name, found)

  const remove = async (objects: readonly KubernetesObject[]): Promise<void> => {
    for (const object of objects) {
      await queryApiServer(ctx, async (client) => {
        // A chart can have taken it over meanwhile.
        const live = await findObject(client, object)
        if (live && ownerOf(live) === set.name) {
          await client.delete(await client.pathOf(live), { deadlineMs: 15_000 })
        }
      })
    }
  }

  const [basis = [], ...others] = inWaves(leaving)
  await remove(others.reverse().flat())
  await waitForUninstalled(ctx, basis)
  await remove(basis)

  for (const object of previous.filter(
    (recorded) => !leaving.some((live) => declares(recorded, live)),
  )) {
    if (await queryApiServer(ctx, (client) => findObject(client, object))) {
      ctx.emit({
        type: 'note',
        level: 'info',
        text: `${nameOf(object)} stays: it is in use, or has no label ${pruneLabel}`,
      })
    }
  }
}

/**
 * Applies a set of objects, waits until they are ready, and then deletes those that have left the
 * set.
 */
export const objectsWork = (set: AddonObjects): StepWork => ({
  observe: async (ctx) => {
    if (await ctx.api(1500)) return queryApi(ctx, (client) => observeObjects(ctx, client, set))

    const objects = (await ctx.inService()) ? [] : await set.objects(ctx)
    const differences = objects.map(
      (object): Difference => ({ of: nameOf(object), action: 'create', lines: [] }),
    )

    return { state: 'todo', reason: 'no API server answers', differences }
  },
  run: async (ctx) => {
    const { reviews, record, previous, kept, arriving, runs, complete, losses } =
      await queryApiServer(ctx, (client) => discovery(ctx, client, set))
    const save = async (objects: KubernetesObject[]): Promise<void> =>
      declare(await requireApi(ctx), recordObject(placeOf(set), objects), ctx.signal)

    requireAccepted(ctx, losses)
    await setAsideObjects(ctx, reviews)
    await takeOver(ctx, set.name, { objects: arriving })

    const desired = [...reviews.map((review) => asRecorded(review.desired)), ...complete, ...kept]
    const applied = reviews.map((review) => review.applied)

    const noteRun = (live: KubernetesObject): void => {
      const job = isJob(live) && desired.find((object) => declares(object, live))
      if (job) runs[runKeyOf(job)] = hasCondition(live, 'Complete') || String(live.metadata.uid)
    }

    // New objects are recorded before they exist, so that a killed command leaves none behind.
    let written = desired.map((object) => record.get(keyOf(object)) ?? object)
    const saveProgress = (): Promise<void> =>
      save([...written, ...previous, { ...unfinished, runs }])

    await saveProgress()
    const results: KubernetesObject[] = []
    try {
      await applyAll(ctx, applied, async (client, object) =>
        results.push(await applyOverDefaults(client, object)),
      )
      written = desired
    } finally {
      results.forEach(noteRun)
      await saveProgress()
    }

    await waitForReady(ctx, results, noteRun).finally(() => results.some(isJob) && saveProgress())
    if (previous.length > 0) await prune(ctx, set)
    await set.cleanUp?.(ctx, previous)

    if (desired.length > 0) {
      await save(desired)
    } else {
      await queryApiServer(ctx, (client) =>
        client.delete(`/api/v1/namespaces/kube-system/secrets/${placeOf(set).name}`),
      )
    }
  },
})
