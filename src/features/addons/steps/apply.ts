import { mapFewAtOnce } from '../../../base/few-at-once.js'
import { until } from '../../../base/until.js'
import {
  ApiError,
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { isTransient } from '../../../client/kubernetes-error.js'
import { fullKindOf, isAccountToken, nameOf } from '../../../client/kubernetes-object.js'
import { problemError } from '../../../model/problem.js'
import { requireApi } from '../../../steps/ask-api.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { appliedBy, valueAt } from '../../../steps/edits/object-fields.js'
import { addonDefaults } from '../settings.js'
import { withoutSecrets } from './chart-input.js'
import { isReplaceable } from './kinds.js'

export const timeoutSecondsOf = ({ cluster }: StepContext): number =>
  cluster.addons?.timeoutSeconds ?? addonDefaults.timeoutSeconds

/** Kinds that others need come first, and kinds that need others last. */
const order = [
  ['Namespace', 'CustomResourceDefinition'],
  [],
  ['Deployment', 'DaemonSet', 'StatefulSet', 'Job', 'Pod'],
  ['APIService'],
]

const rankOf = (object: KubernetesObject): number => {
  if (object.kind.endsWith('WebhookConfiguration')) return 3
  return isAccountToken(object)
    ? 2
    : (order.findIndex((kinds) => kinds.includes(object.kind)) + 1 || 2) - 1
}

/** The objects in groups that can be applied in parallel. */
export const inWaves = (objects: readonly KubernetesObject[]): KubernetesObject[][] =>
  order.map((_, rank) => objects.filter((object) => rankOf(object) === rank))

/**
 * A kind, a namespace or a service account may not exist yet, a namespace may still be terminating,
 * and a webhook may still start.
 */
const mayPass = (error: unknown): boolean =>
  error instanceof ApiError && /failed to create typed patch object/.test(error.text)
    ? false
    : isTransient(error, 404, 409) ||
      (error instanceof ApiError && /being terminated|not found/.test(error.text))

export const kubectlFor = (verb: string, object: KubernetesObject): string => {
  const { name, namespace } = object.metadata
  return `quorate kubectl -- ${verb} ${namespace ? `-n ${namespace} ` : ''}${fullKindOf(object).toLowerCase()} ${name}`
}

/** The API server quotes the values that it rejects. */
const reasonFor = (
  object: KubernetesObject,
  error: unknown,
  secrets: readonly string[],
): string => {
  if (!(error instanceof ApiError)) return 'no API server has responded'
  if (object.kind === 'Secret' && error.status !== 404) {
    return `HTTP ${error.status}; the answer is not shown, because it can quote a value`
  }

  // The cut in a long answer can divide a secret, whose parts would not be recognised.
  const text =
    secrets.length > 0
      ? withoutSecrets(error.text, secrets).replace(/["{].*….*["}]|[^"]*…[^"]*/s, '…')
      : error.text
  const needsNew = /immutable/.test(text) && isReplaceable(object)

  return needsNew
    ? `${text}. Give it another name, or delete it first: ${kubectlFor('delete', object)}`
    : text
}

/**
 * Server-side apply keeps a default that the new declaration forbids, because no manager has that
 * field. So if the server rejects a field that is not declared, this gives it to the manager, also
 * in a dry run, and applies again. What other managers have set stays.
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
    const live = valueAt(object, path) === undefined ? await findObject(client, object) : undefined
    let fields =
      live && valueAt(live, path) !== undefined ? appliedBy(live, manager)?.fieldsV1 : undefined
    if (!live || !fields) throw error

    const before = JSON.stringify(live)
    for (const segment of path) fields = fields[segment] ??= {}
    if (JSON.stringify(live) === before) throw error

    const { managedFields, resourceVersion } = live.metadata
    await client.patch(await client.pathOf(live), { metadata: { managedFields, resourceVersion } })
    return applyOverDefaults(client, object, { manager, dryRun })
  }
}

/**
 * Sends all objects, and tries those that the API server rejects again while they may pass: an
 * operator or a chart can bring their kind. Throws addon-not-applied for each of the rest.
 */
export const applyAll = async (
  ctx: StepContext,
  objects: readonly KubernetesObject[],
  send: (client: KubernetesClient, object: KubernetesObject) => Promise<unknown>,
  secrets: readonly string[] = [],
): Promise<void> => {
  const errors = new Map<KubernetesObject, unknown>()
  let pending = objects

  const round = async (): Promise<true | undefined> => {
    const client = await requireApi(ctx)
    for (const wave of inWaves(pending)) {
      await mapFewAtOnce(wave, 8, (object) =>
        send(client, object).then(
          () => errors.delete(object),
          (error: unknown) => errors.set(object, error),
        ),
      )
    }

    pending = [...errors.keys()]
    if (pending.length > 0) ctx.forgetApi()

    // Objects that wait may wait for the one that was rejected.
    return pending.length === 0 || ![...errors.values()].every(mayPass) || undefined
  }

  await until(
    { everyMs: 1000, withinMs: timeoutSecondsOf(ctx) * 1000, signal: ctx.signal },
    round,
    () => true,
  )

  if (errors.size === 0) return

  const rejected = [...errors].filter(([, error]) => !mayPass(error))
  throw new AggregateError(
    (rejected.length > 0 ? rejected : [...errors]).slice(0, 5).map(([object, error]) =>
      problemError('addon-not-applied', {
        of: nameOf(object),
        reason: reasonFor(object, error, secrets),
      }),
    ),
  )
}
