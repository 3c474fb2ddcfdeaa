// Waits for add-on objects to become ready, and gives up early if a Job fails or a pod is stuck.

import { dirname } from 'node:path/posix'
import { realClock } from '../../../base/clock.js'
import { mapWithConcurrency } from '../../../base/concurrency.js'
import { until } from '../../../base/until.js'
import { whileWaiting } from '../../../base/waiting.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { formatObjectName } from '../../../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../../../drain/access.js'
import type { PodFailure } from '../../../drain/stuck-pods.js'
import { problemError } from '../../../model/problem.js'
import { readWorkloadFailures } from '../../../observe/pod-failures.js'
import { monitorPods } from '../../../observe/pod-monitor.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { listUnfinishedSteps } from '../../../steps/unfinished-steps.js'
import { findRelease } from '../client.js'
import { describeUnready, getUnreadyReason, hasCondition } from '../observe.js'
import { getAddonTimeoutSeconds, isTimeoutExtendable, trackRollouts } from './timeout.js'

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

/** helm creates custom resources last, and one of them may be a policy exception. */
const chartPolicyGraceMs = 10_000

/**
 * Why the pods of these objects are not ready. Only a policy is final while machines or charts
 * still change in parallel: they may bring the missing node, registry login or Secret.
 */
const readFailures = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  source: 'chart' | 'manifest',
): Promise<PodFailure[]> => {
  const lists = await mapWithConcurrency(objects, 8, (live) => readWorkloadFailures(client, live))
  const mayBeRepaired = listUnfinishedSteps().some(
    ({ id, machine }) => machine !== undefined || (source === 'manifest' && id === 'addons/charts'),
  )

  return lists.flat().map((failure) => {
    if (failure.isRefusedByPolicy) {
      return { ...failure, finalAfterMs: source === 'chart' ? chartPolicyGraceMs : 0 }
    }

    const { kind, subject, reason } = failure
    return mayBeRepaired ? { kind, subject, reason } : failure
  })
}

/**
 * Runs `work`, which applies the `declared` objects of a release and waits for them. If a pod is
 * stuck, aborts `work` and returns the reason. `isApplied` tells whether `work` has already updated
 * a live object. With `stallMs`, also gives up if no rollout has come further for that long.
 */
export const runUnlessPodsStuck = async (
  ctx: StepContext & Pick<ApiAccess, 'clock'>,
  release: { name: string; namespace: string },
  declared: readonly KubernetesObject[],
  isApplied: (live: KubernetesObject) => boolean,
  work: (signal: AbortSignal) => Promise<unknown>,
  stallMs = Number.POSITIVE_INFINITY,
): Promise<string | undefined> => {
  const { clock = realClock } = ctx
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, ...(ctx.signal ? [ctx.signal] : [])])
  const monitor = monitorPods(ctx)
  // helm does not wait for a Job.
  const workloads = declared.filter(({ apiVersion }) => apiVersion === 'apps/v1')
  const hasProgressed = trackRollouts()
  const startedMs = clock.nowMs()
  let progressAtMs = startedMs
  let unready: KubernetesObject[] = []

  const read = async (client: KubernetesClient): Promise<PodFailure[]> => {
    // While helm still fetches the chart, the pods are those of the previous revision.
    const [latest] = await findRelease(client, release)
    if (!latest?.status.startsWith('pending-')) return []

    const found = await mapWithConcurrency(workloads, 8, (object) => findLiveObject(client, object))
    const existing = found.filter((live) => live !== undefined)
    if (hasProgressed(existing)) progressAtMs = clock.nowMs()

    unready = existing.filter(getUnreadyReason)
    return readFailures(client, unready.filter(isApplied), 'chart')
  }

  const poll = async (): Promise<string | undefined> => {
    if ((await monitor.findStuck(read)).length > 0) return monitor.describe()
    if (clock.nowMs() - progressAtMs < stallMs) return undefined

    const reasons = unready.map((live) => `${formatObjectName(live)}: ${getUnreadyReason(live)}`)
    const otherReason = `helm still waits for a hook or an object of the release ${release.name}`
    return monitor.explain(reasons.slice(0, 5).join('; ') || otherReason)
  }

  const wait = {
    waitsFor: () => monitor.explain(`the release ${release.namespace}/${release.name} to be ready`),
    withinMs: () =>
      Number.isFinite(stallMs)
        ? progressAtMs - startedMs + stallMs
        : getAddonTimeoutSeconds(ctx) * 1000,
  }
  const completion = whileWaiting(wait, () => work(signal)).then(() => undefined)
  const podWatch = until(
    { waitsFor: null, everyMs: 500, withinMs: Infinity, signal, clock },
    poll,
    String,
  )

  try {
    return await Promise.race([completion, podWatch])
  } finally {
    stop.abort()
    await Promise.allSettled([completion, podWatch])
  }
}

export type MayStayUnready = (client: KubernetesClient, live: KubernetesObject) => Promise<boolean>

/**
 * Waits until these live objects are ready, and passes each state to `onState`. Throws
 * addon-not-ready, at once if waiting cannot help.
 */
export const waitForReady = async (
  ctx: StepContext & Pick<ApiAccess, 'clock'>,
  objects: readonly KubernetesObject[],
  onState: (live: KubernetesObject) => void,
  mayStayUnready?: MayStayUnready,
): Promise<void> => {
  const monitor = monitorPods(ctx)
  let pending = objects.filter(getUnreadyReason)
  const failed: KubernetesObject[] = []
  const hasProgressed = trackRollouts()

  const pollObject = async (
    client: KubernetesClient,
    lastSeen: KubernetesObject,
  ): Promise<KubernetesObject[]> => {
    const live = await findLiveObject(client, lastSeen)
    const state = live ?? (await readFinalState(client, lastSeen))
    onState(state)
    if (!getUnreadyReason(state) || (await mayStayUnready?.(client, state))) return []

    if (!live || hasCondition(live, 'Failed')) failed.push(state)
    return [state]
  }

  const poll = async (extendDeadline: () => void): Promise<true | undefined> => {
    const unreadyObjects = await mapWithConcurrency(pending, 8, (lastSeen) =>
      queryApiServer(ctx, (client) => pollObject(client, lastSeen)),
    )
    pending = unreadyObjects.flat()
    if (pending.length === 0 || failed.length > 0) return true
    if (hasProgressed(pending) && isTimeoutExtendable(ctx)) extendDeadline()

    const stuck = await monitor.findStuck((client) => readFailures(client, pending, 'manifest'))
    if (stuck.length === 0) return undefined

    const seconds = monitor.getElapsedSeconds()
    throw problemError('addon-not-ready', { seconds, reasons: monitor.describe() })
  }

  const waitsFor = (): string =>
    monitor.explain(`${pending.slice(0, 3).map(formatObjectName).join(', ')} to be ready`)

  const { signal, clock } = ctx
  const failedEarly = await until(
    { waitsFor, everyMs: 1000, withinMs: getAddonTimeoutSeconds(ctx) * 1000, signal, clock },
    poll,
    () => false,
  )

  if (pending.length === 0) return

  const seconds = Math.max(
    monitor.getElapsedSeconds(),
    failedEarly ? 0 : getAddonTimeoutSeconds(ctx),
  )
  const reasons = await queryApiServer(ctx, (client) =>
    describeUnready(client, (failedEarly ? failed : pending).slice(0, 5)),
  )

  throw problemError('addon-not-ready', { seconds, reasons: reasons.join('; ') })
}
