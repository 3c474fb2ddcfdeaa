// Applies add-on objects with server-side apply, in dependency order and with retries.

import { mapWithConcurrency } from '../../../base/concurrency.js'
import { until } from '../../../base/until.js'
import {
  ApiError,
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { isTransient } from '../../../client/kubernetes-error.js'
import {
  formatObjectName,
  getQualifiedKind,
  isServiceAccountToken,
} from '../../../client/kubernetes-object.js'
import { combineErrors, problemError } from '../../../model/problem.js'
import { requireApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { findApplyEntry, getFieldValue } from '../../../steps/edits/object-fields.js'
import { withoutSecrets } from './chart-input.js'
import { isReplaceable } from './kinds.js'
import { explainServiceConflict, isAllocationFailure } from './service-conflicts.js'
import { getAddonTimeoutSeconds } from './timeout.js'

/** Objects are applied in waves, dependencies first. The empty wave is for all unlisted kinds. */
const kindsByWave = [
  ['Namespace', 'CustomResourceDefinition'],
  [],
  ['Deployment', 'DaemonSet', 'StatefulSet', 'Job', 'Pod'],
  ['APIService'],
]

const defaultWave = 1
const workloadWave = 2
const lastWave = 3

const getWave = (object: KubernetesObject): number => {
  if (object.kind.endsWith('WebhookConfiguration')) return lastWave
  if (isServiceAccountToken(object)) return workloadWave

  const index = kindsByWave.findIndex((kinds) => kinds.includes(object.kind))
  return index === -1 ? defaultWave : index
}

/** The objects in groups that can be applied in parallel. */
export const groupIntoWaves = (objects: readonly KubernetesObject[]): KubernetesObject[][] =>
  kindsByWave.map((_, wave) => objects.filter((object) => getWave(object) === wave))

const isServiceConflict = (error: unknown): boolean =>
  error instanceof ApiError && isAllocationFailure(error.text)

/**
 * A kind, a namespace or a service account may not exist yet, a namespace may still be terminating,
 * and a webhook may still be starting.
 */
const isRetryable = (error: unknown): boolean => {
  const message = error instanceof ApiError ? error.text : ''
  if (/failed to create typed patch object/.test(message) || isServiceConflict(error)) return false

  return isTransient(error, 404, 409) || /being terminated|not found/.test(message)
}

export const formatKubectlCommand = (command: string, object: KubernetesObject): string => {
  const { name, namespace } = object.metadata
  return `quorate kubectl -- ${command} ${namespace ? `-n ${namespace} ` : ''}${getQualifiedKind(object).toLowerCase()} ${name}`
}

/** Describes an error without secrets. The API server quotes the values that it rejects. */
const describeRejection = (
  object: KubernetesObject,
  error: unknown,
  secrets: readonly string[],
): string => {
  if (!(error instanceof ApiError)) return 'no API server has responded'
  if (object.kind === 'Secret' && error.status !== 404) {
    return `HTTP ${error.status}; the response is not shown, because it can quote a value`
  }

  // Truncation (marked by …) can split a secret so that redaction misses it. So the quoted text
  // around the cut is dropped too.
  const text =
    secrets.length > 0
      ? withoutSecrets(error.text, secrets).replace(/["{].*….*["}]|[^"]*…[^"]*/s, '…')
      : error.text
  const needsRecreation = /immutable/.test(text) && isReplaceable(object)

  return needsRecreation
    ? `${text}. Give it another name, or delete it first: ${formatKubectlCommand('delete', object)}`
    : text
}

/**
 * Applies an object, even if it conflicts with a defaulted field. Server-side apply keeps such a
 * field, because no manager owns it. So if the server rejects an undeclared field, this assigns the
 * field to `manager` (even in a dry run) and applies again. Fields that other managers have set
 * stay.
 */
export const applyOverDefaults = async (
  client: KubernetesClient,
  object: KubernetesObject,
  { manager = fieldManager, dryRun = false } = {},
): Promise<KubernetesObject> => {
  try {
    return await client.apply(object, { manager, dryRun, deadlineMs: 15_000 })
  } catch (error) {
    const field =
      error instanceof ApiError ? /is invalid: \[?([\w.]+): /.exec(error.text)?.[1] : undefined
    const path = field?.split('.').map((name) => `f:${name}`) ?? []
    const isDeclared = getFieldValue(object, path) !== undefined
    if (isDeclared) throw error

    const live = await findLiveObject(client, object)
    if (!live || getFieldValue(live, path) === undefined) throw error

    let fields = findApplyEntry(live, manager)?.fieldsV1
    if (!fields) throw error

    // Add the path to the managed fields of `live`, in place. Give up if it was there already.
    const before = JSON.stringify(live)
    for (const segment of path) fields = fields[segment] ??= {}
    if (JSON.stringify(live) === before) throw error

    const { managedFields, resourceVersion } = live.metadata
    await client.patch(await client.getObjectPath(live), {
      metadata: { managedFields, resourceVersion },
    })
    return applyOverDefaults(client, object, { manager, dryRun })
  }
}

/**
 * Sends all objects, and retries rejections that may be temporary: an operator or a chart can still
 * install a missing CRD. The workloads are not sent while a Service conflicts with another one,
 * because their new pods may no longer match the one that serves. Throws addon-not-applied for the
 * objects that remain rejected.
 */
export const sendAddonObjects = async (
  ctx: StepContext,
  objects: readonly KubernetesObject[],
  send: (client: KubernetesClient, object: KubernetesObject) => Promise<unknown>,
  secrets: readonly string[] = [],
): Promise<void> => {
  const errors = new Map<KubernetesObject, unknown>()
  let pending = objects

  /** Returns true to stop retrying, and undefined to try again. */
  const applyPending = async (): Promise<true | undefined> => {
    const client = await requireApi(ctx)
    const accepted = new Set<KubernetesObject>()
    for (const wave of groupIntoWaves(pending)) {
      await mapWithConcurrency(wave, 8, (object) =>
        send(client, object).then(
          () => {
            errors.delete(object)
            accepted.add(object)
          },
          (error: unknown) => errors.set(object, error),
        ),
      )
      if (wave.some((object) => isServiceConflict(errors.get(object)))) break
    }

    pending = pending.filter((object) => !accepted.has(object))
    if (pending.length === 0) return true
    ctx.resetApiClient()

    // A Service that has just changed may have released the port that another one needs.
    const hasChangedService = [...accepted].some(({ kind }) => kind === 'Service')
    const mayPass = (error: unknown): boolean =>
      isRetryable(error) || (hasChangedService && isServiceConflict(error))

    // Stop at a permanent rejection, because the other objects may be waiting for that one.
    const canRetry = [...errors.values()].every(mayPass)
    return canRetry ? undefined : true
  }

  const waitsFor = (): string => {
    const [object, error] = [...errors][0] ?? []
    if (!object) return `the API server to accept ${pending.length} objects`

    const reason = describeRejection(object, error, secrets)
    return `the API server to accept ${formatObjectName(object)} (${reason})`
  }

  await until(
    { waitsFor, everyMs: 1000, withinMs: getAddonTimeoutSeconds(ctx) * 1000, signal: ctx.signal },
    applyPending,
    () => true,
  )

  if (errors.size === 0) return

  const permanentErrors = [...errors].filter(([, error]) => !isRetryable(error))
  const reportedErrors = permanentErrors.length > 0 ? permanentErrors : [...errors]
  const problems = reportedErrors.slice(0, 5).map(([object, error]) => {
    const rejection = problemError('addon-not-applied', {
      of: formatObjectName(object),
      reason: describeRejection(object, error, secrets),
    })

    return isServiceConflict(error) ? explainServiceConflict(ctx, rejection, [object]) : rejection
  })

  throw combineErrors(await Promise.all(problems))
}
