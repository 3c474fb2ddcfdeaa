import { dirname } from 'node:path/posix'
import { mapFewAtOnce } from '../../../base/few-at-once.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { nameOf } from '../../../client/kubernetes-object.js'
import { queryApiServer } from '../../../drain/access.js'
import { problemError } from '../../../model/problem.js'
import { isByPolicy, refusalOf } from '../../../observe/restrictions.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { describeUnready, hasCondition, lastEvent, unreadyReason } from '../observe.js'
import { timeoutSecondsOf } from './apply.js'

/**
 * A Job can end and delete itself between two looks. A watch from the version that was seen last
 * still shows how it has ended.
 */
const lastStateOf = async (
  client: KubernetesClient,
  seen: KubernetesObject,
): Promise<KubernetesObject> => {
  const { name, resourceVersion = '' } = seen.metadata
  const options = {
    resourceVersion,
    fieldSelector: `metadata.name=${name}`,
    timeoutMs: 10_000,
    idleMs: 15_000,
  }

  for await (const { type, object } of client.watch(dirname(await client.pathOf(seen)), options)) {
    if (type === 'DELETED') return object
  }
  return seen
}

interface Workload {
  template?: { metadata?: object; spec?: { volumes?: object[] } }
  volumeClaimTemplates?: KubernetesObject[]
}

/**
 * Why a policy refuses the pods of a workload. The report of its controller can be older than the
 * correction, so a dry run confirms it.
 */
const refusalFor = async (
  client: KubernetesClient,
  live: KubernetesObject,
): Promise<string | undefined> => {
  const { template, volumeClaimTemplates = [] } = (live.spec ?? {}) as Workload
  if (
    !template ||
    !(hasCondition(live, 'ReplicaFailure') || (await lastEvent(client, live, 'FailedCreate')))
  ) {
    return undefined
  }

  const claims = volumeClaimTemplates.map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: name },
  }))
  const spec = { ...template.spec, volumes: [...(template.spec?.volumes ?? []), ...claims] }
  const pod = { metadata: { ...template.metadata, generateName: `${live.metadata.name}-` }, spec }

  const refusal = await refusalOf(
    client,
    `/api/v1/namespaces/${live.metadata.namespace}/pods`,
    pod,
    { deadlineMs: 15_000 },
  )

  // A quota becomes free when previous pods end.
  return refusal && isByPolicy(refusal) && !refusal.text.includes('exceeded quota')
    ? refusal.text
    : undefined
}

/** helm creates custom resources last, and one of them can be the exception from the policy. */
const graceMs = 10_000

/**
 * Runs `work`, which applies the `declared` objects and waits for them. If a policy keeps refusing
 * the pods of one, aborts it and returns why. `isApplied` tells whether `work` has come to a live
 * object.
 */
export const unlessRefused = async (
  ctx: StepContext,
  declared: readonly KubernetesObject[],
  isApplied: (live: KubernetesObject) => boolean,
  work: (signal: AbortSignal) => Promise<unknown>,
): Promise<string | undefined> => {
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, ...(ctx.signal ? [ctx.signal] : [])])
  const workloads = declared.filter(({ spec }) => (spec as Workload | undefined)?.template)
  const refusedSinceMs = new Map<KubernetesObject, number>()

  const look = async (client: KubernetesClient): Promise<string | undefined> => {
    for (const object of workloads) {
      const live = await findObject(client, object)
      const refusal =
        live &&
        unreadyReason(live) &&
        isApplied(live) &&
        (await refusalFor(client, { ...live, spec: object.spec }))

      const sinceMs = refusedSinceMs.get(object) ?? performance.now()
      if (!refusal) refusedSinceMs.delete(object)
      else if (performance.now() - sinceMs < graceMs) refusedSinceMs.set(object, sinceMs)
      else return `${nameOf(object)}: ${refusal}`
    }

    return undefined
  }

  const patience = {
    everyMs: 2000,
    withinMs: Number.POSITIVE_INFINITY,
    signal,
    passing: () => true,
  }

  const watching = until(patience, () => queryApiServer({ ...ctx, signal }, look), String)
  const working = work(signal).then(() => undefined)
  try {
    return await Promise.race([working, watching])
  } finally {
    stop.abort()
    await Promise.allSettled([working, watching])
  }
}

/**
 * Waits until these live objects are ready, and tells `onSeen` their states. Throws
 * addon-not-ready, at once if waiting cannot help.
 */
export const waitForReady = async (
  ctx: StepContext,
  objects: readonly KubernetesObject[],
  onSeen: (live: KubernetesObject) => void,
): Promise<void> => {
  const startMs = performance.now()
  let pending = objects.filter(unreadyReason)
  const failed: KubernetesObject[] = []

  const lookAt = async (
    client: KubernetesClient,
    seen: KubernetesObject,
  ): Promise<KubernetesObject[]> => {
    const live = await findObject(client, seen)
    const state = live ?? (await lastStateOf(client, seen))
    onSeen(state)
    if (!unreadyReason(state)) return []

    if (!live || hasCondition(live, 'Failed') || (await refusalFor(client, live))) {
      failed.push(state)
    }
    return [state]
  }

  const look = async (): Promise<true | undefined> => {
    pending = (
      await mapFewAtOnce(pending, 8, (seen) =>
        queryApiServer(ctx, (client) => lookAt(client, seen)),
      )
    ).flat()

    return pending.length === 0 || failed.length > 0 || undefined
  }

  const isEarly = await until(
    { everyMs: 1000, withinMs: timeoutSecondsOf(ctx) * 1000, signal: ctx.signal },
    look,
    () => false,
  )

  if (pending.length === 0) return

  const seconds = isEarly ? Math.round((performance.now() - startMs) / 1000) : timeoutSecondsOf(ctx)
  const reasons = await queryApiServer(ctx, (client) =>
    describeUnready(client, (isEarly ? failed : pending).slice(0, 5)),
  )

  throw problemError('addon-not-ready', { seconds, reasons: reasons.join('; ') })
}
