import { isDeepStrictEqual } from 'node:util'
import { discardError } from '../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import type { Difference, Edit } from '../../model/plan.js'
import { firstMissing } from '../as-declared.js'
import type { StepContext } from '../context.js'
import { declare, declareAll } from '../declare.js'
import type { StepStatus } from '../step.js'
import { type FieldPath, foreignFields, valueAt, withValues } from './object-fields.js'
import {
  asRecorded,
  asStored,
  keyOf,
  nameOf,
  objectLines,
  objectText,
  type RecordPlace,
  readRecord,
  recordObject,
} from './object-record.js'
import { setAsideObjects } from './set-aside.js'

type Client = Pick<KubernetesClient, 'find' | 'pathOf' | 'apply'>

/** The objects of one step. */
export interface ObjectSet {
  record: RecordPlace
  objects: readonly KubernetesObject[]
  /** What earlier versions of quorate, which kept no record, are known to have declared. */
  assumed?: readonly KubernetesObject[]
  /** A live object as it will be when the step has taken it over from another add-on. */
  asTakenOver?: (live: KubernetesObject) => Promise<KubernetesObject>
  /** The field of the cluster file that expresses an edit. */
  fieldOf?: (name: string, path: string) => string | undefined
}

/** The three versions of one object. */
export interface ObjectReview {
  desired: KubernetesObject
  live: KubernetesObject | undefined
  /** The version that quorate declared last. */
  written: KubernetesObject | undefined
  /** The record has the wanted version. */
  isRecorded: boolean
  /**
   * The wanted version without the fields whose edits are kept. Server-side apply leaves those to
   * their manager.
   */
  applied: KubernetesObject
  edits: Edit[]
}

/**
 * Managers whose changes are no edits. An API server manages the endpoints of its Service until
 * quorate declares them.
 */
const programs = ['quorate', 'kubeadm', 'kube-apiserver', 'clusterrole-aggregation-controller']

/**
 * Whether somebody has only removed something: items of a list, the text of a value, or all
 * replicas.
 */
const isDamage = (path: FieldPath, live: unknown, desired: unknown): boolean => {
  if (typeof live === 'object') return firstMissing(desired, live) === undefined
  return (
    live === undefined || String(live).trim() === '' || (path.at(-1) === 'f:replicas' && live === 0)
  )
}

const reviewObject = (
  {
    desired,
    live,
    written,
  }: { desired: KubernetesObject; live: KubernetesObject; written: KubernetesObject | undefined },
  { fieldOf }: ObjectSet,
  overwrite: boolean,
): Pick<ObjectReview, 'applied' | 'edits'> => {
  const [now, next] = [asRecorded(live), asRecorded(desired)]
  const isSame = (path: FieldPath, one: unknown, other: unknown): boolean =>
    isDeepStrictEqual(valueAt(one, path), valueAt(other, path))

  const edited = foreignFields(live, programs).filter(
    (path) =>
      valueAt(desired, path) !== undefined &&
      !path.at(-1)?.startsWith('f:quorate.dev/') &&
      !isSame(path, now, next) &&
      !isSame(path, now, written) &&
      !isDamage(path, valueAt(live, path), valueAt(desired, path)),
  )

  const keep = overwrite ? [] : edited.filter((path) => isSame(path, written, next))

  const editOf = (paths: readonly FieldPath[], kept: boolean): Edit[] => {
    if (paths.length === 0) return []

    const of = nameOf(desired)
    const before = withValues(live, paths, (path) => valueAt(written ?? desired, path))
    const [field] = paths.flatMap(
      (path) => fieldOf?.(of, path.map((segment) => segment.slice(2)).join('.')) ?? [],
    )

    return [{ of, lines: objectLines(before, live), ...(field ? { field } : {}), kept }]
  }

  const lost = edited.filter((path) => !keep.includes(path))
  return {
    applied: withValues(desired, keep, () => undefined),
    edits: [...editOf(keep, true), ...editOf(lost, false)],
  }
}

export const findObject = async (
  client: Client,
  object: KubernetesObject,
): Promise<KubernetesObject | undefined> => {
  try {
    return await client.find(await client.pathOf(object))
  } catch (error) {
    // Its kind does not exist yet.
    if (error instanceof ApiError && error.status === 404) return discardError(error)
    throw error
  }
}

/**
 * Finds the edits in each object, field by field. A field is edited if another manager has given it
 * another value, so quorate's own writes never are. Fields that quorate does not declare are not
 * its concern. Throws the errors of the client.
 */
export const reviewObjects = async (
  ctx: Pick<StepContext, 'overwrite'>,
  client: Client,
  set: ObjectSet,
): Promise<ObjectReview[]> => {
  const record = await readRecord(client, set.record)
  return Promise.all(
    set.objects.map(asStored).map(async (desired) => {
      const stored = await findObject(client, desired)
      const live = stored && set.asTakenOver ? await set.asTakenOver(stored) : stored
      const recorded = record.get(keyOf(desired))
      const written = recorded ?? set.assumed?.find((one) => nameOf(one) === nameOf(desired))
      const found = live
        ? reviewObject({ desired, live, written }, set, ctx.overwrite === true)
        : { applied: desired, edits: [] }

      return {
        desired,
        live,
        written,
        isRecorded: isDeepStrictEqual(recorded, asRecorded(desired)),
        ...found,
      }
    }),
  )
}

/**
 * Asks the server in a dry run, because it adds defaults and stores some values in another format.
 */
const differenceOf = async (
  client: Client,
  { live, applied, isRecorded, edits }: ObjectReview,
): Promise<Difference[]> => {
  const of = nameOf(applied)
  if (!live) return [{ of, action: 'create', lines: [] }]
  if (isRecorded && edits.every(({ kept }) => kept) && firstMissing(live, applied) === undefined) {
    return []
  }

  try {
    const after = await client.apply(applied, { dryRun: true })
    return objectText(live) === objectText(after)
      ? []
      : [{ of, action: 'update', lines: objectLines(live, after) }]
  } catch (error) {
    // An earlier step may repair what rejects the request, such as a webhook. If not, the
    // declaration reports it.
    if (error instanceof ApiError) {
      discardError(error)
      return [{ of, action: 'update', lines: [] }]
    }

    throw error
  }
}

/** The state of a step that declares these objects. */
export const seenOf = async (
  client: Client,
  reviews: readonly ObjectReview[],
): Promise<StepStatus> => {
  const differences = (
    await Promise.all(reviews.map((review) => differenceOf(client, review)))
  ).flat()
  const edits = reviews.flatMap((review) => review.edits)
  const reported = edits.length > 0 ? { edits } : {}
  const [first, ...more] = differences
  if (!first) {
    return reviews.every(({ isRecorded }) => isRecorded)
      ? { state: 'done', ...reported }
      : { state: 'todo', reason: 'the objects are not recorded yet', ...reported }
  }

  const reason = `${first.of} ${first.action === 'create' ? 'is missing' : 'differs'}${more.length > 0 ? `, and ${more.length} more` : ''}`
  return { state: 'todo', reason, differences, ...reported }
}

/**
 * Sets overwritten edits aside, declares the objects and records them. Throws edit-in-the-way
 * before the first change.
 */
export const declareReviewed = async (
  ctx: StepContext,
  client: Client,
  place: RecordPlace,
  reviews: readonly ObjectReview[],
  beforeDeployments?: () => Promise<void>,
): Promise<void> => {
  await setAsideObjects(ctx, reviews)
  await declareAll(
    client,
    reviews.map(({ applied }) => applied),
    ctx.signal,
    beforeDeployments,
  )

  // The step may declare only a part of the recorded objects.
  const record = await readRecord(client, place)
  for (const { desired } of reviews) record.set(keyOf(desired), asRecorded(desired))
  await declare(client, recordObject(place, [...record.values()]), ctx.signal)
}
