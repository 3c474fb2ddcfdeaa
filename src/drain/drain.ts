// Drains a node, like `kubectl drain`. In addition, it first refuses a drain that would cost an
// application its last replica or its data (a "loss", see assess.ts), paces the evictions, and
// waits for volumes to detach. The entry point is `drainNode`.

import { realClock } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { until } from '../base/until.js'
import { whileWaiting } from '../base/waiting.js'
import { cordonTaint, isNodeUnreachable } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  getControllerRef,
  getGracePeriodMs,
  isPodTerminating,
  listVolumeClaims,
  type Pod,
  podName,
  tolerates,
} from '../client/kubernetes-pod.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type ApiAccess, type NodeClient, queryApiServer } from './access.js'
import { cordonReasons, type DrainAssessment, type DrainIntent } from './assess.js'
import { describeBlockedEviction } from './blocked-evictions.js'
import { type Budget, listDisruptionBudgets } from './budgets.js'
import { cordon, readNode, uncordon } from './cordon.js'
import { watchRefusedEvictions } from './eviction-watch.js'
import { createPacedEvictor, evictionIntervalMs, getEvictedApplications } from './paced-eviction.js'
import { isMovable, listPodsOnNode } from './pods.js'
import { findRecreationLosses } from './recreation.js'
import { getDeclaredStartMs } from './start-time.js'
import { endTurn, waitForTurn } from './turn.js'
import { listAttachedVolumes } from './volumes.js'

export interface DrainOptions extends DrainIntent {
  /**
   * Time limit for the whole drain. By default, it fails only after ten minutes without progress.
   */
  withinMs?: number
  onProgress?: (done: number, total: number) => void
  /** Called if the drain has to wait before it begins. */
  onWait?: (waitingFor: string) => void
  /** Runs last before the first change. It can refuse the drain, or add to the pods that stay. */
  prepare?: (assessment: DrainAssessment, deadlineMs: number) => Promise<void>
  /** Runs after the pods have moved. If it throws, the drain has failed. */
  verify?: (remainingMs: number) => Promise<void>
}

/** All pods are given as namespace/name. */
export interface DrainResult {
  /** Pods that were evicted, and that their controller can replace. */
  evicted: string[]
  /** Pods that stay on the node on purpose: see `assessWorkloads`. */
  left: string[]
  /** Replacement pods that were scheduled on the same node, although it is cordoned. */
  returned: string[]
  /** Pods that cannot start elsewhere, because the kubelet does not confirm their termination. */
  held: string[]
}

const stallTimeoutMs = 600_000

/** Whether the node has no more pods that could run on another node. */
export const isDrained = async (access: ApiAccess, node: string): Promise<boolean> =>
  !(await queryApiServer(access, (client) => listPodsOnNode(client, node))).some(isMovable)

/** Time for an admission webhook to start again after an earlier drain evicted it. */
const admissionTimeoutMs = 60_000

/** Waits until the pods to evict could be recreated. Throws the problems that persist. */
const requireRecreatablePods = async (
  access: ApiAccess,
  node: string,
  { kept }: DrainAssessment,
): Promise<void> => {
  let losses: DrainAssessment['losses'] = []

  const isAdmitted = async (): Promise<true | undefined> => {
    losses = await queryApiServer(access, async (client) => {
      const podsToEvict = (await listPodsOnNode(client, node)).filter(
        (pod) => isMovable(pod) && !kept.has(podName(pod)),
      )
      return findRecreationLosses(client, podsToEvict)
    })

    return losses.length === 0 || undefined
  }

  const waitsFor = (): string =>
    `new pods of ${losses.map(({ application }) => application).join(', ') || node} to be admitted`

  await until(
    {
      waitsFor,
      everyMs: 5000,
      withinMs: admissionTimeoutMs,
      signal: access.signal,
      clock: access.clock,
    },
    isAdmitted,
    () => {
      throw new AggregateError(losses.map(({ problem }) => new ProblemError(problem)))
    },
  )
}

/**
 * A ReplicaSet replaces a pod as soon as it is evicted. Other controllers wait until the pod has
 * terminated, and its volumes are not released before that.
 */
const isReplacedAtOnce = (pod: Pod): boolean =>
  isPodTerminating(pod) &&
  getControllerRef(pod)?.kind === 'ReplicaSet' &&
  listVolumeClaims(pod).length === 0

/** Evicted pods by UID, because a StatefulSet reuses pod names. */
type EvictedPods = Map<string | undefined, Pod>

interface PodGroups {
  kept: Pod[]
  /** Replacement pods that were scheduled on the cordoned node. */
  returned: Pod[]
  /** Pods that still have to be evicted, or are terminating. */
  remaining: Pod[]
}

/**
 * Whether a pod is a replacement that evicting would not move. The scheduler may place one pod
 * before it sees the cordon. A second one, or one that tolerates the cordon, would return forever.
 */
const hasReturned = (
  pod: Pod,
  initialUids: ReadonlySet<string | undefined>,
  evictedPods: EvictedPods,
): boolean => {
  if (initialUids.has(pod.metadata.uid) || isPodTerminating(pod)) return false

  const predecessors = [...evictedPods.values()].filter(
    (other) => getApplicationName(other) === getApplicationName(pod),
  )
  if (predecessors.length === 0) return false

  const isSecondReplacement = predecessors.some(({ metadata }) => !initialUids.has(metadata.uid))
  return isSecondReplacement || tolerates(pod, cordonTaint)
}

const buildResult = (evictedPods: EvictedPods, groups: PodGroups, heldPods: Pod[]): DrainResult => {
  const evictedNames = new Set([...evictedPods.values()].map(podName))
  const held = heldPods.map(podName)

  return {
    evicted: [...evictedNames].filter((name) => !held.includes(name)),
    left: groups.kept.map(podName),
    returned: groups.returned.map(podName),
    held,
  }
}

const describeTermination = (pod: Pod): string => {
  const finalizers = (pod.metadata.finalizers ?? []) as string[]
  const details = [
    `grace period ${getGracePeriodMs(pod) / 1000} s`,
    ...finalizers.map((name) => `finalizer ${name}`),
  ]

  return `${podName(pod)} to terminate (${details.join(', ')})`
}

/**
 * Evicts the pods of a cordoned node, and waits until they have terminated and their volumes are
 * detached.
 */
const emptyNode = async (
  access: ApiAccess,
  node: string,
  { kept, stranded }: DrainAssessment,
  options: DrainOptions,
  deadlineMs: number,
): Promise<DrainResult> => {
  const { withinMs = Number.POSITIVE_INFINITY, onProgress = () => {} } = options
  const clock = access.clock ?? realClock
  const tryEvict = createPacedEvictor(access, stranded)
  const explainRefusals = watchRefusedEvictions(access, node, stranded)

  const initialPods = await queryApiServer(access, (client) => listPodsOnNode(client, node))
  const initialUids = new Set(initialPods.map(({ metadata }) => metadata.uid))

  const evictedPods: EvictedPods = new Map()
  let waitingFor = 'its pods to terminate'
  let total = 0
  const startedMs = clock.nowMs()
  let lastProgress = { state: '', atMs: startedMs }
  let stallLimitMs = stallTimeoutMs

  const groupPods = (pods: readonly Pod[]): PodGroups => {
    const groups: PodGroups = { kept: [], returned: [], remaining: [] }
    for (const pod of pods.filter(isMovable)) {
      if (kept.has(podName(pod))) groups.kept.push(pod)
      else if (hasReturned(pod, initialUids, evictedPods)) groups.returned.push(pod)
      else groups.remaining.push(pod)
    }

    return groups
  }

  /** Evicts the pods in parallel. Returns what the refused evictions wait for. */
  const evictAll = async (
    client: NodeClient,
    pods: Pod[],
    budgets: Budget[],
  ): Promise<Map<Pod, string>> => {
    const refusals = new Map<Pod, string>()
    const evictions = pods.map(async (pod) => {
      const refusal = await tryEvict(client, pod, budgets)
      if (refusal !== undefined) {
        refusals.set(pod, `${podName(pod)}: ${refusal}`)
        return
      }

      evictedPods.set(pod.metadata.uid, pod)
      if (isReady(pod)) getEvictedApplications(access).add(getApplicationName(pod))
    })

    await Promise.all(evictions)
    return refusals
  }

  const describeRemaining = async (pods: Pod[], refusals: Map<Pod, string>): Promise<string> => {
    const blocked = await explainRefusals([...refusals.keys()])
    const subjects = pods.map((pod) => {
      const eviction = blocked.find((other) => other.pod.metadata.uid === pod.metadata.uid)
      if (eviction) return describeBlockedEviction(eviction)

      return refusals.get(pod) ?? describeTermination(pod)
    })

    return [...new Set(subjects)].join('; ')
  }

  const throwTimeout = (afterMs: number): never => {
    const seconds = Math.round(afterMs / 1000)
    throw problemError('drain-timed-out', { node, seconds, reason: waitingFor }, { machine: node })
  }

  const throwIfStalled = (remainingWork: string, limitMs: number): void => {
    const state = `${evictedPods.size} evicted, ${remainingWork} remaining`
    if (state !== lastProgress.state) lastProgress = { state, atMs: clock.nowMs() }

    stallLimitMs = limitMs
    const hasTimeLimit = options.withinMs !== undefined
    if (!hasTimeLimit && clock.nowMs() - lastProgress.atMs > limitMs) throwTimeout(limitMs)
  }

  /** One pass over the pods of the node. Undefined if the drain has to continue. */
  const drainOnce = async (
    client: NodeClient,
    isUnreachable: boolean,
  ): Promise<DrainResult | undefined> => {
    const [pods, budgets] = await Promise.all([
      listPodsOnNode(client, node),
      listDisruptionBudgets(client),
    ])
    const groups = groupPods(pods)
    const remainingPods = groups.remaining

    const previousEvictionCount = evictedPods.size
    const podsToEvict = remainingPods.filter((pod) => !isPodTerminating(pod))
    const refusals = await evictAll(client, podsToEvict, budgets)

    // An unreachable kubelet confirms no termination, so there is nothing to wait for.
    if (isUnreachable && evictedPods.size === previousEvictionCount) {
      const heldPods = remainingPods.filter((pod) => !isReplacedAtOnce(pod))
      return buildResult(evictedPods, groups, heldPods)
    }

    total = Math.max(total, remainingPods.length)
    onProgress(total - remainingPods.length, total)

    if (remainingPods.length > 0) {
      const declaredTimesMs = remainingPods.map((pod) =>
        isPodTerminating(pod) ? getGracePeriodMs(pod) : getDeclaredStartMs(pod),
      )
      waitingFor = await describeRemaining(remainingPods, refusals)
      throwIfStalled(`${remainingPods.length} pods`, stallTimeoutMs + Math.max(...declaredTimesMs))
      return undefined
    }

    const volumes = await listAttachedVolumes(client, node, pods)
    if (volumes.length === 0) return buildResult(evictedPods, groups, [])

    waitingFor = `volume ${volumes.join(', ')} to be detached`
    throwIfStalled(`${volumes.length} volumes`, stallTimeoutMs)
    return undefined
  }

  const attempt = async (): Promise<DrainResult | undefined> => {
    const isUnreachable = isNodeUnreachable(await readNode(access, node))
    return queryApiServer(access, (client) => drainOnce(client, isUnreachable))
  }

  const retryOptions = {
    waitsFor: null,
    everyMs: evictionIntervalMs,
    withinMs: deadlineMs - startedMs,
    signal: access.signal,
    clock,
  }
  const getLimitMs = (): number =>
    (options.withinMs === undefined ? lastProgress.atMs + stallLimitMs : deadlineMs) - startedMs

  return whileWaiting({ waitsFor: () => waitingFor, withinMs: getLimitMs }, () =>
    until(retryOptions, attempt, () => throwTimeout(withinMs)),
  )
}

/** Throws the obstacles, and also the losses unless the user accepts them. */
export const requireDrainable = (
  { obstacles, losses }: Pick<DrainAssessment, 'obstacles' | 'losses'>,
  acceptLoss = false,
): void => {
  const lossProblems = acceptLoss ? [] : losses.map(({ problem }) => problem)
  const errors = [...obstacles, ...lossProblems].map((problem) => new ProblemError(problem))

  if (errors.length === 1) throw errors[0]
  if (errors.length > 1) throw new AggregateError(errors)
}

/**
 * Uncordons the node after a failed drain, because a half-drained, cordoned node would be worse
 * than before. Runs even if the caller's signal has aborted.
 */
export const rollBackCordon = async (
  access: ApiAccess,
  node: string,
  reason: string,
  drainError: unknown,
): Promise<void> => {
  const { signal: _, ...accessWithoutSignal } = access

  await uncordon(accessWithoutSignal, node, reason).catch((error: unknown) => {
    throw problemError(
      'node-still-cordoned',
      { node, reason: describeError(error) },
      { machine: node, cause: drainError },
    )
  })
}

const requirePodsMoved = (node: string, { held, returned }: DrainResult): void => {
  if (held.length > 0) {
    const pods = held.join(', ')
    throw problemError('pods-held-by-silent-node', { node, pods }, { machine: node })
  }

  if (returned.length > 0) {
    const pods = returned.join(', ')
    throw problemError('pods-return-to-node', { node, pods }, { machine: node })
  }
}

/**
 * Cordons a node and evicts its pods within their disruption budgets. Another call resumes an
 * interrupted drain. After a reboot or an upgrade, call `endTurn` once the node is back.
 *
 * Throws the problems of the assessment before any change. After any later failure, it rolls
 * back its cordon. A plain drain that leaves pods behind throws pods-held-by-silent-node or
 * pods-return-to-node, and the node stays cordoned.
 */
export const drainNode = async (
  access: ApiAccess,
  node: string,
  options: DrainOptions,
): Promise<DrainResult> => {
  const reason = cordonReasons[options.kind]
  const clock = access.clock ?? realClock
  let isOwnCordon = false
  let result: DrainResult

  try {
    const assessment = await waitForTurn(access, node, options, options.onWait ?? (() => {}))
    requireDrainable(assessment, options.acceptLoss)
    if (!options.acceptLoss) await requireRecreatablePods(access, node, assessment)

    const deadlineMs = clock.nowMs() + (options.withinMs ?? Number.POSITIVE_INFINITY)
    await options.prepare?.(assessment, deadlineMs)

    isOwnCordon = await cordon(access, node, reason)
    result = await emptyNode(access, node, assessment, options, deadlineMs)
    if (result.held.length === 0) await options.verify?.(deadlineMs - clock.nowMs())
  } catch (error) {
    endTurn(access, node)
    if (isOwnCordon) await rollBackCordon(access, node, reason, error)
    throw error
  }

  if (options.kind === 'drain') requirePodsMoved(node, result)
  return result
}
