// Waits for add-on objects to become ready, and gives up early if a Job fails or an admission
// policy rejects the pods.

import { dirname } from 'node:path/posix'
import { mapWithConcurrency } from '../../../base/concurrency.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { formatObjectName } from '../../../client/kubernetes-object.js'
import { queryApiServer } from '../../../drain/access.js'
import { problemError } from '../../../model/problem.js'
import { dryRunCreate, isPolicyRejection } from '../../../observe/restrictions.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import {
  describeUnready,
  findLastEventMessage,
  getUnreadyReason,
  hasCondition,
} from '../observe.js'
import { getAddonTimeoutSeconds } from './apply.js'

/**
 * A Job can finish and delete itself between two polls. A watch from the last seen resourceVersion
 * still shows its final state.
 */
const readFinalState = async (
  client: KubernetesClient,
  lastSeen: KubernetesObject,
): Promise<KubernetesObject> => {
  const { name, resourceVersion = '' } = lastSeen.metadata
  const options = {
    resourceVersion,
    fieldSelector: `metadata.name=${name}`,
    timeoutMs: 10_000,
    idleMs: 15_000,
  }

  for await (const { type, object } of client.watch(
    dirname(await client.getObjectPath(lastSeen)),
    options,
  )) {
    if (type === 'DELETED') return object
  }
  return lastSeen
}

interface Workload {
  template?: { metadata?: object; spec?: { volumes?: object[] } }
  volumeClaimTemplates?: KubernetesObject[]
}

/**
 * Why an admission policy rejects a workload's pods. The controller's report may predate a fix, so
 * a dry run confirms it.
 */
const findPolicyRejection = async (
  client: KubernetesClient,
  live: KubernetesObject,
): Promise<string | undefined> => {
  const { template, volumeClaimTemplates = [] } = (live.spec ?? {}) as Workload
  if (!template) return undefined

  const hasFailed =
    hasCondition(live, 'ReplicaFailure') ||
    (await findLastEventMessage(client, live, 'FailedCreate'))
  if (!hasFailed) return undefined

  const pvcVolumes = volumeClaimTemplates.map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: name },
  }))
  const spec = { ...template.spec, volumes: [...(template.spec?.volumes ?? []), ...pvcVolumes] }
  const pod = { metadata: { ...template.metadata, generateName: `${live.metadata.name}-` }, spec }

  const rejection = await dryRunCreate(
    client,
    `/api/v1/namespaces/${live.metadata.namespace}/pods`,
    pod,
    { deadlineMs: 15_000 },
  )

  // A quota rejection does not count, because quota is freed when the old pods terminate.
  return rejection && isPolicyRejection(rejection) && !rejection.text.includes('exceeded quota')
    ? rejection.text
    : undefined
}

/**
 * How long a rejection is tolerated. helm creates custom resources last, and one of them may be a
 * policy exception.
 */
const graceMs = 10_000

/**
 * Runs `work`, which applies the `declared` objects and waits for them. If a policy keeps rejecting
 * a workload's pods, aborts `work` and returns the reason. `isApplied` tells whether `work` has
 * already updated a live object.
 */
export const runUnlessPodsRejected = async (
  ctx: StepContext,
  declared: readonly KubernetesObject[],
  isApplied: (live: KubernetesObject) => boolean,
  work: (signal: AbortSignal) => Promise<unknown>,
): Promise<string | undefined> => {
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, ...(ctx.signal ? [ctx.signal] : [])])
  const workloads = declared.filter(({ spec }) => (spec as Workload | undefined)?.template)
  const rejectedSinceMs = new Map<KubernetesObject, number>()

  const poll = async (client: KubernetesClient): Promise<string | undefined> => {
    for (const object of workloads) {
      const live = await findLiveObject(client, object)
      const rejection =
        live &&
        getUnreadyReason(live) &&
        isApplied(live) &&
        (await findPolicyRejection(client, { ...live, spec: object.spec }))
      if (!rejection) {
        rejectedSinceMs.delete(object)
        continue
      }

      const sinceMs = rejectedSinceMs.get(object) ?? performance.now()
      if (performance.now() - sinceMs >= graceMs) return `${formatObjectName(object)}: ${rejection}`
      rejectedSinceMs.set(object, sinceMs)
    }

    return undefined
  }

  const retryOptions = {
    everyMs: 2000,
    withinMs: Number.POSITIVE_INFINITY,
    signal,
    isTransient: () => true,
  }

  const rejectionWatch = until(retryOptions, () => queryApiServer({ ...ctx, signal }, poll), String)
  const completion = work(signal).then(() => undefined)
  try {
    return await Promise.race([completion, rejectionWatch])
  } finally {
    stop.abort()
    await Promise.allSettled([completion, rejectionWatch])
  }
}

/**
 * Waits until these live objects are ready, and passes each state to `onState`. Throws
 * addon-not-ready, at once if waiting cannot help.
 */
export const waitForReady = async (
  ctx: StepContext,
  objects: readonly KubernetesObject[],
  onState: (live: KubernetesObject) => void,
): Promise<void> => {
  const startMs = performance.now()
  let pending = objects.filter(getUnreadyReason)
  const failed: KubernetesObject[] = []

  const pollObject = async (
    client: KubernetesClient,
    lastSeen: KubernetesObject,
  ): Promise<KubernetesObject[]> => {
    const live = await findLiveObject(client, lastSeen)
    const state = live ?? (await readFinalState(client, lastSeen))
    onState(state)
    if (!getUnreadyReason(state)) return []

    if (!live || hasCondition(live, 'Failed') || (await findPolicyRejection(client, live))) {
      failed.push(state)
    }
    return [state]
  }

  const poll = async (): Promise<true | undefined> => {
    const unreadyObjects = await mapWithConcurrency(pending, 8, (lastSeen) =>
      queryApiServer(ctx, (client) => pollObject(client, lastSeen)),
    )
    pending = unreadyObjects.flat()

    return pending.length === 0 || failed.length > 0 || undefined
  }

  const failedEarly = await until(
    { everyMs: 1000, withinMs: getAddonTimeoutSeconds(ctx) * 1000, signal: ctx.signal },
    poll,
    () => false,
  )

  if (pending.length === 0) return

  const seconds = failedEarly
    ? Math.round((performance.now() - startMs) / 1000)
    : getAddonTimeoutSeconds(ctx)
  const reasons = await queryApiServer(ctx, (client) =>
    describeUnready(client, (failedEarly ? failed : pending).slice(0, 5)),
  )

  throw problemError('addon-not-ready', { seconds, reasons: reasons.join('; ') })
}
