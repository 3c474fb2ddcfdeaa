import { mapFewAtOnce } from '../../base/few-at-once.js'
import { until } from '../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import { askApiServer } from '../../drain/access.js'
import type { Difference, Loss } from '../../model/plan.js'
import { addonDefaults } from '../../model/settings/addons.js'
import { addonLabel } from '../../render/addons/built-in.js'
import { askApi, requireApi } from '../ask-api.js'
import type { StepContext } from '../context.js'
import { declare } from '../declare.js'
import { findObject, type ObjectReview, reviewObjects, seenOf } from '../edits/managed-objects.js'
import { asRecorded, nameOf, type RecordPlace, readRecord, recordObject } from '../edits/object-record.js'
import { setAsideObjects } from '../edits/set-aside.js'
import type { Seen, StepWork } from '../step.js'
import { applyAll, awaitReady, inWaves, timeoutSecondsOf } from './apply.js'
import { removalLosses, requireAccepted } from './losses.js'
import { releasesRecord } from './releases.js'

/** On the objects that quorate has created. Only these are ever deleted: a manifest can also add a field to an object of somebody else. */
export const pruneLabel = 'quorate.dev/prune'

/** In a record while its step has not finished. */
const unfinished: KubernetesObject = { apiVersion: 'quorate.dev/v1', kind: 'Unfinished', metadata: { name: 'change' } }

export interface AddonObjects {
  name: 'built-in' | 'manifests'
  /** `client` is absent while no API server answers. */
  objects(ctx: StepContext, client?: KubernetesClient): Promise<KubernetesObject[]>
  /** What a cluster in service loses through objects that it has never had. */
  lossesThrough?(client: KubernetesClient, added: readonly KubernetesObject[]): Promise<Loss[]>
  /** Removes what former objects have left on the nodes. They are still recorded then, so an interrupted run continues. */
  cleanUp?(ctx: StepContext, former: readonly KubernetesObject[]): Promise<void>
}

interface Survey {
  reviews: ObjectReview[]
  record: Map<string, KubernetesObject>
  /** Recorded objects that are no longer wanted. */
  former: KubernetesObject[]
  /** The live versions of those that will be deleted. */
  leaving: KubernetesObject[]
  losses: Loss[]
}

const placeOf = ({ name }: AddonObjects): RecordPlace => ({ namespace: 'kube-system', name: `quorate-addons-${name}` })

const withLabel = (object: KubernetesObject, key: string, value: string): KubernetesObject => ({
  ...object,
  metadata: { ...object.metadata, labels: { ...object.metadata.labels, [key]: value } },
})

const isOurs = ({ metadata }: KubernetesObject): boolean => metadata.labels?.[pruneLabel] === 'true'

const howToKeep = ({ kind, metadata: { name, namespace } }: KubernetesObject): string =>
  `quorate kubectl -- label ${namespace ? `-n ${namespace} ` : ''}${kind.toLowerCase()} ${name} ${pruneLabel}-`

const survey = async (ctx: StepContext, client: KubernetesClient, set: AddonObjects): Promise<Survey> => {
  const objects = (await set.objects(ctx, client)).map((object) => withLabel(object, addonLabel, set.name))
  const record = await readRecord(client, placeOf(set))
  const reviews = (objects.length > 0 ? await reviewObjects(ctx, client, { record: placeOf(set), objects }) : []).map((review) =>
    !review.live || isOurs(review.live) ? { ...review, applied: withLabel(review.applied, pruneLabel, 'true') } : review,
  )
  const names = new Set([...objects, unfinished].map(nameOf))
  const former = [...record.values()].filter((object) => !names.has(nameOf(object)))
  // One object can have two names: with and without the default namespace.
  const staying = new Set(reviews.map(({ live }) => live?.metadata.uid))
  const usedNamespaces = new Set([
    ...objects.map(({ metadata }) => metadata.namespace),
    ...(ctx.cluster.addons?.charts ?? []).map(({ namespace = addonDefaults.namespace }) => namespace),
  ])
  const leaving = (await mapFewAtOnce(former, 8, (object) => findObject(client, object))).filter(
    (live): live is KubernetesObject =>
      live !== undefined &&
      isOurs(live) &&
      live.metadata.labels?.[addonLabel] === set.name &&
      !live.metadata.deletionTimestamp &&
      !staying.has(live.metadata.uid) &&
      !(live.kind === 'Namespace' && usedNamespaces.has(live.metadata.name)),
  )
  return { reviews, record, former, leaving, losses: await removalLosses(client, ctx.cluster, leaving, howToKeep) }
}

const observeObjects = async (ctx: StepContext, client: KubernetesClient, set: AddonObjects): Promise<Seen> => {
  const { reviews, record, former, leaving, losses } = await survey(ctx, client, set)
  const seen = await seenOf(client, reviews)
  const deleted = leaving.map((object): Difference => ({ of: nameOf(object), action: 'delete', lines: [] }))
  const added = reviews.flatMap(({ live, wanted }) => (live || record.has(nameOf(wanted)) ? [] : [wanted]))
  // Only the plan asks: while the step runs, the manifests of the same change add their objects.
  if (set.lossesThrough && added.length > 0 && (await ctx.inService())) losses.push(...(await set.lossesThrough(client, added)))
  const [first] = [...leaving, ...former]
  const reason =
    (seen.state === 'todo' && seen.reason) ||
    (first && `${nameOf(first)} is no longer in the file`) ||
    (record.has(nameOf(unfinished)) && 'the last change has not finished')
  return reason ? { ...seen, state: 'todo', reason, differences: [...(seen.differences ?? []), ...deleted], losses } : seen
}

/** The charts leave at the same time, and helm fails if the namespace of its release disappears. Their own step reports a failure. */
const awaitUninstalled = async (ctx: StepContext, leaving: readonly KubernetesObject[]): Promise<void> => {
  const namespaces = leaving.flatMap(({ kind, metadata }) => (kind === 'Namespace' ? [metadata.name] : []))
  const areFree = async (): Promise<true | undefined> => {
    const releases = await askApiServer(ctx, (client) => readRecord(client, releasesRecord))
    return [...releases.values()].every(({ metadata }) => !namespaces.includes(metadata.namespace ?? '')) || undefined
  }
  await until({ everyMs: 500, withinMs: timeoutSecondsOf(ctx) * 1000, signal: ctx.signal }, areFree, () => true)
}

/** In reverse order, so that nothing is left that needs a deleted object. */
const prune = async (ctx: StepContext, set: AddonObjects): Promise<void> => {
  const { former, leaving, losses } = await askApiServer(ctx, (client) => survey(ctx, client, set))
  requireAccepted(ctx, losses)
  const remove = async (objects: readonly KubernetesObject[]): Promise<void> => {
    for (const object of objects)
      await askApiServer(ctx, async (client) => client.delete(await client.pathOf(object), { deadlineMs: 15_000 }))
  }
  const [basis = [], ...others] = inWaves(leaving)
  await remove(others.reverse().flat())
  await awaitUninstalled(ctx, basis)
  await remove(basis)
  for (const object of former.filter(
    (recorded) => !leaving.some(({ kind, metadata }) => kind === recorded.kind && metadata.name === recorded.metadata.name),
  ))
    if (await askApiServer(ctx, (client) => findObject(client, object)))
      ctx.emit({ type: 'note', level: 'info', text: `${nameOf(object)} stays: it is in use, or has no label ${pruneLabel}` })
}

/** Applies a set of objects, waits until they are ready, and then deletes those that have left the set. */
export const objectsWork = (set: AddonObjects): StepWork => ({
  observe: async (ctx) => {
    if (await ctx.api(1500)) return askApi(ctx, (client) => observeObjects(ctx, client, set))
    const objects = (await ctx.inService()) ? [] : await set.objects(ctx)
    const differences = objects.map((object): Difference => ({ of: nameOf(object), action: 'create', lines: [] }))
    return { state: 'todo', reason: 'no API server answers', differences }
  },
  run: async (ctx) => {
    const { reviews, record, former, losses } = await askApiServer(ctx, (client) => survey(ctx, client, set))
    const save = async (objects: KubernetesObject[]): Promise<void> =>
      declare(await requireApi(ctx), recordObject(placeOf(set), objects), ctx.signal)
    requireAccepted(ctx, losses)
    await setAsideObjects(ctx, reviews)
    const wanted = reviews.map((review) => asRecorded(review.wanted))
    const applied = reviews.map((review) => review.applied)
    // New objects are recorded before they exist, so that a killed command leaves none behind.
    await save([...wanted.map((object) => record.get(nameOf(object)) ?? object), ...former, unfinished])
    await applyAll(ctx, applied)
    await save([...wanted, ...former, unfinished])
    await awaitReady(ctx, applied)
    if (former.length > 0) await prune(ctx, set)
    await set.cleanUp?.(ctx, former)
    if (wanted.length > 0) await save(wanted)
    else await askApiServer(ctx, (client) => client.delete(`/api/v1/namespaces/kube-system/secrets/${placeOf(set).name}`))
  },
})
