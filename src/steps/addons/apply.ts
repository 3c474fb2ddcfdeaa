import { mapFewAtOnce } from '../../base/few-at-once.js'
import { until } from '../../base/until.js'
import { ApiError, type KubernetesObject } from '../../client/kubernetes.js'
import { isTransient } from '../../client/kubernetes-error.js'
import { askApiServer } from '../../drain/access.js'
import { problemError } from '../../model/problem.js'
import { addonDefaults } from '../../model/settings/addons.js'
import { describeUnready, unreadyReason } from '../../observe/addons.js'
import { requireApi } from '../ask-api.js'
import type { StepContext } from '../context.js'
import { findObject } from '../edits/managed-objects.js'
import { nameOf } from '../edits/object-record.js'

export const timeoutSecondsOf = ({ cluster }: StepContext): number => cluster.addons?.timeoutSeconds ?? addonDefaults.timeoutSeconds

/** Kinds that others need come first, and kinds that need others last. */
const order = [['Namespace', 'CustomResourceDefinition'], [], ['Deployment', 'DaemonSet', 'StatefulSet', 'Job', 'Pod'], ['APIService']]
const rankOf = ({ kind }: KubernetesObject): number =>
  kind.endsWith('WebhookConfiguration') ? 3 : (order.findIndex((kinds) => kinds.includes(kind)) + 1 || 2) - 1

/** The objects in groups that can be applied in parallel. */
export const inWaves = (objects: readonly KubernetesObject[]): KubernetesObject[][] =>
  order.map((_, rank) => objects.filter((object) => rankOf(object) === rank))

/** A kind, a namespace or a service account may not exist yet, a namespace may still be terminating, and a webhook may still start. */
const mayPass = (error: unknown): boolean =>
  error instanceof ApiError && /failed to create typed patch object/.test(error.text)
    ? false
    : isTransient(error, 404, 409) || (error instanceof ApiError && /being terminated|not found/.test(error.text))

/** The API server quotes the values that it rejects. */
const reasonFor = ({ kind }: KubernetesObject, error: unknown): string => {
  if (!(error instanceof ApiError)) return 'no API server has responded'
  return kind === 'Secret' && error.status !== 404
    ? `HTTP ${error.status}; the answer is not shown, because it can quote a value`
    : error.text
}

/**
 * Applies all objects that the API server accepts, and tries the others again while they may pass: an operator or a chart can bring their
 * kind. Throws addon-not-applied for each of the rest.
 */
export const applyAll = async (ctx: StepContext, objects: readonly KubernetesObject[]): Promise<void> => {
  const errors = new Map<KubernetesObject, unknown>()
  let pending = objects
  const round = async (): Promise<true | undefined> => {
    const client = await requireApi(ctx)
    for (const wave of inWaves(pending))
      await mapFewAtOnce(wave, 8, (object) =>
        client.apply(object, { deadlineMs: 15_000 }).then(
          () => errors.delete(object),
          (error: unknown) => errors.set(object, error),
        ),
      )
    pending = [...errors.keys()]
    if (pending.length > 0) ctx.forgetApi()
    // Objects that wait may wait for the one that was rejected.
    return pending.length === 0 || ![...errors.values()].every(mayPass) || undefined
  }
  await until({ everyMs: 1000, withinMs: timeoutSecondsOf(ctx) * 1000, signal: ctx.signal }, round, () => true)
  if (errors.size === 0) return
  const rejected = [...errors].filter(([, error]) => !mayPass(error))
  throw new AggregateError(
    (rejected.length > 0 ? rejected : [...errors])
      .slice(0, 5)
      .map(([object, error]) => problemError('addon-not-applied', { of: nameOf(object), reason: reasonFor(object, error) })),
  )
}

/** Waits until the objects are ready. One that is gone counts as ready, as a Job can delete itself. Throws addon-not-ready. */
export const awaitReady = async (ctx: StepContext, objects: readonly KubernetesObject[]): Promise<void> => {
  const seconds = timeoutSecondsOf(ctx)
  let pending = objects
  const look = async (): Promise<true | undefined> => {
    const found = await askApiServer(ctx, (client) => mapFewAtOnce(pending, 8, (object) => findObject(client, object)))
    pending = found.flatMap((live) => (live && unreadyReason(live) ? [live] : []))
    return pending.length === 0 || undefined
  }
  if (await until({ everyMs: 1000, withinMs: seconds * 1000, signal: ctx.signal }, look, () => false)) return
  const reasons = await askApiServer(ctx, (client) => describeUnready(client, pending.slice(0, 5)))
  throw problemError('addon-not-ready', { seconds, reasons: reasons.join('; ') })
}
