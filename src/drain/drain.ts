import { realClock } from '../base/clock.js'
import { describeError } from '../base/reason.js'
import { until } from '../base/until.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { type Assessment, cordonReasons, type Departure } from './assess.js'
import { allBudgets } from './budgets.js'
import { cordon, cordonTaint, isSilent, readNode, uncordon } from './cordon.js'
import { pacedEvictions, pauseMs } from './evictions.js'
import {
  applicationOf,
  controllerOf,
  isLeaving,
  isMovable,
  listVolumeClaims,
  type Pod,
  podName,
  podsOn,
  tolerates,
} from './pods.js'
import { recreationLosses } from './recreation.js'
import { endTurn, waitForTurn } from './turn.js'
import { attachedVolumes } from './volumes.js'

export interface DrainOptions extends Departure {
  /**
   * Time limit for the whole drain. By default, it fails only after ten minutes without progress.
   */
  withinMs?: number
  onProgress?: (done: number, total: number) => void
  /** Called if the drain has to wait before it begins. */
  onWait?: (what: string) => void
}

/** All pods are given as namespace/name. */
export interface Drained {
  /** Pods that were evicted, and that their controller can replace. */
  evicted: string[]
  /** Pods that stay on the node on purpose: see `assess`. */
  left: string[]
  /** Pods that started on the node in the place of an evicted one, although it is cordoned. */
  returned: string[]
  /** Pods that cannot start elsewhere, because the kubelet does not confirm their end. */
  held: string[]
}

const stalledMs = 600_000

/** Whether the node has no more pods that could run on another node. */
export const isDrained = async (access: ApiAccess, node: string): Promise<boolean> =>
  !(await queryApiServer(access, (client) => podsOn(client, node))).some(isMovable)

/** For a webhook that an earlier drain has moved. */
const admissionMs = 60_000

/** Throws the problems of `recreationLosses`, if they last. */
const requireRecreation = async (
  access: ApiAccess,
  node: string,
  { kept }: Assessment,
): Promise<void> => {
  let losses: Assessment['losses'] = []

  const isAdmitted = async (): Promise<true | undefined> => {
    losses = await queryApiServer(access, async (client) => {
      const evicted = (await podsOn(client, node)).filter(
        (pod) => isMovable(pod) && !kept.has(podName(pod)),
      )
      return recreationLosses(client, evicted)
    })

    return losses.length === 0 || undefined
  }

  await until(
    { everyMs: 5000, withinMs: admissionMs, signal: access.signal, clock: access.clock },
    isAdmitted,
    () => {
      throw new AggregateError(losses.map(({ problem }) => new ProblemError(problem)))
    },
  )
}

/**
 * A ReplicaSet replaces a pod as soon as it is evicted. Other controllers wait for its end, and so
 * do its volumes.
 */
const isReplacedAtOnce = (pod: Pod): boolean =>
  isLeaving(pod) && controllerOf(pod)?.kind === 'ReplicaSet' && listVolumeClaims(pod).length === 0

const graceMsOf = (pod: Pod): number =>
  isLeaving(pod) ? (pod.spec?.terminationGracePeriodSeconds ?? 0) * 1000 : 0

/**
 * Evicts the pods of a cordoned node, and waits until they have ended and their volumes are
 * detached.
 */
const emptyNode = async (
  access: ApiAccess,
  node: string,
  { kept, stranded }: Assessment,
  options: DrainOptions,
): Promise<Drained> => {
  const { withinMs = Number.POSITIVE_INFINITY, onProgress = () => {} } = options
  const clock = access.clock ?? realClock
  const evict = pacedEvictions(access, stranded)

  const atStart = new Set(
    (await queryApiServer(access, (client) => podsOn(client, node))).map(
      ({ metadata }) => metadata.uid,
    ),
  )

  /** By UID, because a StatefulSet uses the name again. */
  const evicted = new Map<string | undefined, Pod>()
  let waitingFor = 'its pods to end'
  let total = 0
  let progress = { mark: '', atMs: 0 }

  /**
   * The scheduler may place one pod before it sees the cordon. A second one, or one that tolerates
   * the cordon, would return for ever.
   */
  const hasReturned = (pod: Pod): boolean => {
    if (atStart.has(pod.metadata.uid) || isLeaving(pod)) return false

    const earlier = [...evicted.values()].filter(
      (other) => applicationOf(other) === applicationOf(pod),
    )
    return earlier.some(({ metadata }) => tolerates(pod, cordonTaint) || !atStart.has(metadata.uid))
  }

  const timedOut = (afterMs: number): never => {
    throw problemError(
      'drain-timed-out',
      { node, seconds: Math.round(afterMs / 1000), reason: waitingFor },
      { machine: node },
    )
  }

  const requireProgress = (open: number, limitMs: number): undefined => {
    const mark = `${evicted.size} ${open}`
    if (mark !== progress.mark) progress = { mark, atMs: clock.nowMs() }
    return options.withinMs === undefined && clock.nowMs() - progress.atMs > limitMs
      ? timedOut(limitMs)
      : undefined
  }

  const attempt = async (): Promise<Drained | undefined> => {
    const silent = isSilent(await readNode(access, node))
    return queryApiServer(access, async (client) => {
      const [pods, budgets] = await Promise.all([podsOn(client, node), allBudgets(client)])
      const left = pods.filter((pod) => isMovable(pod) && kept.has(podName(pod)))
      const returned = pods.filter(
        (pod) => isMovable(pod) && !left.includes(pod) && hasReturned(pod),
      )
      const moving = pods.filter(
        (pod) => isMovable(pod) && !left.includes(pod) && !returned.includes(pod),
      )
      const evictedBefore = evicted.size

      const refusals = await Promise.all(
        moving
          .filter((pod) => !isLeaving(pod))
          .map(async (pod) => {
            const refused = await evict(client, pod, budgets)
            if (refused === undefined) evicted.set(pod.metadata.uid, pod)
            return refused === undefined ? [] : [`${podName(pod)}: ${refused}`]
          }),
      )

      const result = (held: string[]): Drained => ({
        evicted: [...new Set([...evicted.values()].map(podName))].filter(
          (name) => !held.includes(name),
        ),
        left: left.map(podName),
        returned: returned.map(podName),
        held,
      })

      if (silent && evicted.size === evictedBefore) {
        return result(moving.filter((pod) => !isReplacedAtOnce(pod)).map(podName))
      }

      total = Math.max(total, moving.length)
      onProgress(total - moving.length, total)
      if (moving.length > 0) {
        waitingFor = refusals.flat()[0] ?? `${moving.map(podName).join(', ')} to end`
        return requireProgress(moving.length, stalledMs + Math.max(...moving.map(graceMsOf)))
      }

      const volumes = await attachedVolumes(client, node, pods)
      waitingFor = `volume ${volumes.join(', ')} to be detached`
      return volumes.length === 0 ? result([]) : requireProgress(-volumes.length, stalledMs)
    })
  }

  return until({ everyMs: pauseMs, withinMs, signal: access.signal, clock }, attempt, () =>
    timedOut(withinMs),
  )
}

/** Throws the obstacles, and the losses unless the operator accepts them. */
export const requireDrainable = (
  { obstacles, losses }: Pick<Assessment, 'obstacles' | 'losses'>,
  acceptLoss = false,
): void => {
  const errors = [...obstacles, ...(acceptLoss ? [] : losses.map(({ problem }) => problem))].map(
    (problem) => new ProblemError(problem),
  )
  if (errors.length > 0) throw errors.length === 1 ? errors[0] : new AggregateError(errors)
}

/**
 * Evicts the pods of a node within their disruption budgets, and prevents new ones until
 * `uncordon`. After an interruption, another call continues. Throws the problems of `assess` before
 * any change, and drain-timed-out, after which the node accepts pods again. For a node that comes
 * back, call `endTurn` when it has. A plain drain that leaves pods behind throws
 * pods-held-by-silent-node or pods-return-to-node, and the node stays cordoned.
 */
export const drainNode = async (
  access: ApiAccess,
  node: string,
  options: DrainOptions,
): Promise<Drained> => {
  const reason = cordonReasons[options.how]
  let isOwnCordon = false
  let drained: Drained

  try {
    const assessment = await waitForTurn(access, node, options, options.onWait ?? (() => {}))
    requireDrainable(assessment, options.acceptLoss)
    if (!options.acceptLoss) await requireRecreation(access, node, assessment)
    isOwnCordon = await cordon(access, node, reason)
    drained = await emptyNode(access, node, assessment, options)
  } catch (error) {
    endTurn(access, node)
    // A half-drained, cordoned node would be worse than before. This must run even after the
    // caller's signal has aborted.
    if (isOwnCordon) {
      const { signal: _, ...anyway } = access
      await uncordon(anyway, node, reason).catch((second: unknown) => {
        throw problemError(
          'node-still-cordoned',
          { node, reason: describeError(second) },
          { machine: node, cause: error },
        )
      })
    }

    throw error
  }

  if (options.how !== 'drain') return drained

  const { held, returned } = drained
  if (held.length > 0) {
    throw problemError(
      'pods-held-by-silent-node',
      { node, pods: held.join(', ') },
      { machine: node },
    )
  }

  if (returned.length > 0) {
    throw problemError(
      'pods-return-to-node',
      { node, pods: returned.join(', ') },
      { machine: node },
    )
  }

  return drained
}
