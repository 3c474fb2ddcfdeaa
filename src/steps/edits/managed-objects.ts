// Applies Kubernetes objects without silently overwriting manual edits. `reviewObjects` compares
// the desired and live objects with the "record", a Secret that holds the last applied versions.
// `observeReviewedObjects` turns the result into a step status, `applyReviewedObjects` applies it.

import { isDeepStrictEqual } from 'node:util'
import { discardError } from '../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import type { Difference, Edit } from '../../model/plan.js'
import type { StepContext } from '../context.js'
import { findMismatchedField } from '../mismatched-field.js'
import { applyInWaves, applyWithRetry, sendWithRetry } from '../server-side-apply.js'
import type { StepStatus } from '../step.js'
import {
  type FieldPath,
  getFieldValue,
  listForeignFields,
  withFieldValues,
} from './object-fields.js'
import {
  buildRecordSecret,
  diffObjects,
  formatObjectName,
  formatObjectYaml,
  getObjectKey,
  type RecordLocation,
  readRecord,
  toRecordedObject,
  toStoredObject,
} from './object-record.js'
import { setAsideObjects } from './set-aside.js'

type Client = Pick<KubernetesClient, 'find' | 'getObjectPath' | 'apply'>

/** The Kubernetes objects that one step manages. */
export interface ObjectSet {
  /** Where quorate records the versions that it last applied. */
  record: RecordLocation
  objects: readonly KubernetesObject[]
  /** What earlier versions of quorate, which kept no record, are known to have declared. */
  assumed?: readonly KubernetesObject[]
  /** Returns a live object as it will be once the step has taken it over from another add-on. */
  asTakenOver?: (live: KubernetesObject) => Promise<KubernetesObject>
  /** Returns the cluster file field with which the user could make the same edit. */
  findClusterFileField?: (name: string, path: string) => string | undefined
}

/** The result of comparing the desired, live and last applied versions of one object. */
export interface ObjectReview {
  desired: KubernetesObject
  live: KubernetesObject | undefined
  /** The version that quorate last applied. */
  written: KubernetesObject | undefined
  /** Whether the record already contains the desired version. */
  isRecorded: boolean
  /**
   * The version to apply: the desired one without the fields whose edits are kept. Server-side
   * apply leaves those to their field manager.
   */
  applied: KubernetesObject
  edits: Edit[]
}

/**
 * Field managers whose changes do not count as manual edits. The API server manages the endpoints
 * of its Service until quorate declares them.
 */
const systemManagers = [
  'quorate',
  'kubeadm',
  'kube-apiserver',
  'clusterrole-aggregation-controller',
]

/**
 * Whether a change only removed something: list items, the text of a value, or all replicas. Such a
 * change is repaired rather than kept as an edit.
 */
const isDamage = (path: FieldPath, live: unknown, desired: unknown): boolean => {
  if (typeof live === 'object') return findMismatchedField(desired, live) === undefined

  const isEmpty = live === undefined || String(live).trim() === ''
  const isScaledToZero = path.at(-1) === 'f:replicas' && live === 0
  return isEmpty || isScaledToZero
}

interface ObjectVersions {
  desired: KubernetesObject
  live: KubernetesObject
  written: KubernetesObject | undefined
}

const isFieldEqual = (path: FieldPath, first: unknown, second: unknown): boolean =>
  isDeepStrictEqual(getFieldValue(first, path), getFieldValue(second, path))

/** Turns `['f:spec', 'f:replicas']` into `spec.replicas`. */
const formatFieldPath = (path: FieldPath): string =>
  path.map((segment) => segment.slice(2)).join('.')

const findEditedFields = ({ desired, live, written }: ObjectVersions): FieldPath[] => {
  const liveRecord = toRecordedObject(live)
  const desiredRecord = toRecordedObject(desired)

  return listForeignFields(live, systemManagers).filter((path) => {
    const desiredValue = getFieldValue(desired, path)
    if (desiredValue === undefined) return false
    if (path.at(-1)?.startsWith('f:quorate.dev/')) return false
    if (isFieldEqual(path, liveRecord, desiredRecord)) return false
    if (isFieldEqual(path, liveRecord, written)) return false

    return !isDamage(path, getFieldValue(live, path), desiredValue)
  })
}

const reviewObject = (
  versions: ObjectVersions,
  { findClusterFileField }: ObjectSet,
  overwrite: boolean,
): Pick<ObjectReview, 'applied' | 'edits'> => {
  const { desired, live, written } = versions
  const desiredRecord = toRecordedObject(desired)

  // An edit is kept as long as quorate has no new value for that field.
  const editedPaths = findEditedFields(versions)
  const keptPaths = overwrite
    ? []
    : editedPaths.filter((path) => isFieldEqual(path, written, desiredRecord))
  const overwrittenPaths = editedPaths.filter((path) => !keptPaths.includes(path))

  const describeEdit = (paths: readonly FieldPath[]): Omit<Edit, 'kept'> => {
    const name = formatObjectName(desired)
    const original = withFieldValues(live, paths, (path) => getFieldValue(written ?? desired, path))
    const [field] = paths.flatMap(
      (path) => findClusterFileField?.(name, formatFieldPath(path)) ?? [],
    )

    return { of: name, lines: diffObjects(original, live), ...(field ? { field } : {}) }
  }

  const edits: Edit[] = []
  if (keptPaths.length > 0) edits.push({ ...describeEdit(keptPaths), kept: true })
  if (overwrittenPaths.length > 0) edits.push({ ...describeEdit(overwrittenPaths), kept: false })

  return { applied: withFieldValues(desired, keptPaths, () => undefined), edits }
}

/** Reads the live version of an object. Undefined if it does not exist. */
export const findLiveObject = async (
  client: Client,
  object: KubernetesObject,
): Promise<KubernetesObject | undefined> => {
  try {
    return await client.find(await client.getObjectPath(object))
  } catch (error) {
    // The object's kind does not exist yet.
    if (error instanceof ApiError && error.status === 404) return discardError(error)
    throw error
  }
}

/**
 * Finds the manual edits in each object, field by field. A field counts as edited if another field
 * manager has changed its value, so quorate's own writes never do. Fields that quorate does not
 * declare are ignored. Throws the client's errors.
 */
export const reviewObjects = async (
  ctx: Pick<StepContext, 'overwrite'>,
  client: Client,
  set: ObjectSet,
): Promise<ObjectReview[]> => {
  const record = await readRecord(client, set.record)

  const review = async (desired: KubernetesObject): Promise<ObjectReview> => {
    const storedObject = await findLiveObject(client, desired)
    const live =
      storedObject && set.asTakenOver ? await set.asTakenOver(storedObject) : storedObject

    const recordedObject = record.get(getObjectKey(desired))
    const written =
      recordedObject ??
      set.assumed?.find((object) => formatObjectName(object) === formatObjectName(desired))
    const isRecorded = isDeepStrictEqual(recordedObject, toRecordedObject(desired))
    if (!live) return { desired, live, written, isRecorded, applied: desired, edits: [] }

    const { applied, edits } = reviewObject({ desired, live, written }, set, ctx.overwrite === true)
    return { desired, live, written, isRecorded, applied, edits }
  }

  return Promise.all(set.objects.map(toStoredObject).map(review))
}

/**
 * Finds what applying an object would change. It uses a server-side dry run, because the API server
 * adds defaults and normalises some values.
 */
const findDifference = async (
  client: Client,
  { live, written, applied, isRecorded, edits }: ObjectReview,
): Promise<Difference | undefined> => {
  const name = formatObjectName(applied)
  if (!live)
    return { of: name, action: 'create', lines: [], ...(written ? { isRepair: true } : {}) }

  const isUpToDate =
    isRecorded &&
    edits.every(({ kept }) => kept) &&
    findMismatchedField(live, applied) === undefined
  if (isUpToDate) return undefined

  try {
    const preview = await client.apply(applied, { dryRun: true })
    if (formatObjectYaml(live) === formatObjectYaml(preview)) return undefined

    return { of: name, action: 'update', lines: diffObjects(live, preview) }
  } catch (error) {
    if (!(error instanceof ApiError)) throw error

    // An earlier step may repair whatever rejects the request, such as a webhook. If not, the real
    // apply reports the error.
    discardError(error)
    return { of: name, action: 'update', lines: [] }
  }
}

/** Determines the status of a step that applies the reviewed objects. */
export const observeReviewedObjects = async (
  client: Client,
  reviews: readonly ObjectReview[],
): Promise<StepStatus> => {
  const results = await Promise.all(reviews.map((review) => findDifference(client, review)))
  const differences = results.filter((difference) => difference !== undefined)
  const edits = reviews.flatMap((review) => review.edits)
  const effects = edits.length > 0 ? { edits } : {}

  const [first, ...rest] = differences
  if (first) {
    const summary = `${first.of} ${first.action === 'create' ? 'is missing' : 'differs'}`
    const reason = rest.length > 0 ? `${summary}, and ${rest.length} more` : summary
    return { state: 'todo', reason, differences, ...effects }
  }

  if (reviews.every(({ isRecorded }) => isRecorded)) return { state: 'done', ...effects }

  return { state: 'todo', reason: 'the objects are not recorded yet', ...effects }
}

/**
 * Sets aside the edits that will be overwritten, then applies the objects and records them. If it
 * throws edit-in-the-way, nothing has been changed.
 */
export const applyReviewedObjects = async (
  ctx: StepContext,
  client: Client,
  recordLocation: RecordLocation,
  reviews: readonly ObjectReview[],
  beforeDeployments?: () => Promise<void>,
): Promise<void> => {
  await setAsideObjects(ctx, reviews)

  const objects = reviews.map(({ applied }) => applied)
  await applyInWaves(client, objects, ctx.signal, beforeDeployments)

  // Merge into the existing record, because the step may apply only some of its objects.
  const record = await sendWithRetry(
    `the API server to return Secret ${recordLocation.namespace}/${recordLocation.name}`,
    (options) => readRecord(client, recordLocation, options),
    ctx.signal,
  )

  for (const { desired } of reviews) record.set(getObjectKey(desired), toRecordedObject(desired))
  await applyWithRetry(client, buildRecordSecret(recordLocation, [...record.values()]), ctx.signal)
}
