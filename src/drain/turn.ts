// Coordinates the drains of workers that reboot or upgrade in one batch. A node waits for its turn
// if draining it now would take an application's last ready replica (a "loss").

import { realClock } from '../base/clock.js'
import { until } from '../base/until.js'
import { whileWaiting } from '../base/waiting.js'
import { isReady } from '../client/kubernetes-object.js'
import { getApplicationName, isPodTerminating, type Pod } from '../client/kubernetes-pod.js'
import { problemCodes } from '../model/problem-codes.js'
import type { ApiAccess } from './access.js'
import {
  assessWorkloads,
  type DrainAssessment,
  type DrainIntent,
  returnsToService,
} from './assess.js'
import { predictLosses } from './losses.js'
import { getEvictedApplications } from './paced-eviction.js'
import { Placement } from './placement.js'
import { getDeclaredStartMs } from './start-time.js'
import { readWorkloads, type Workloads } from './workloads.js'

/** How long to wait for another node. Longer than a reboot may take. */
export const otherNodeTimeoutMs = 1_200_000
/** How long to wait for a starting replica. */
const replicaTimeoutMs = 600_000
/** Shorter, because a user who accepts the loss may know that the replica never becomes ready. */
const acceptedLossTimeoutMs = 120_000

/**
 * The nodes that are down for a reboot or an upgrade, shared by all drains with the same access.
 */
const maintenanceByAccess = new WeakMap<ApiAccess, Set<string>>()

/** Marks the node as back in service, so that drains that wait for it can continue. */
export const endTurn = (access: ApiAccess, node: string): void =>
  void maintenanceByAccess.get(access)?.delete(node)

/** Whether this command has taken another node out of service, and will bring it back. */
export const isOtherNodeAway = (access: ApiAccess, node: string): boolean =>
  [...(maintenanceByAccess.get(access) ?? [])].some((other) => other !== node)

/** An application with a loss on this node, of which another replica is about to become ready. */
const findStartingApplication = (
  workloads: Workloads,
  node: string,
  { losses }: DrainAssessment,
): string | undefined => {
  const isStarting = (pod: Pod): boolean => {
    const assignedNode = pod.spec?.nodeName
    if (isReady(pod) || isPodTerminating(pod) || assignedNode === node) return false
    if (!assignedNode) return new Placement(workloads, [node]).place(pod)

    return workloads.nodes.some((other) => other.metadata.name === assignedNode && isReady(other))
  }

  // The other replicas of an application that is not recreated are known to be stuck.
  return losses
    .filter(({ problem }) => problem.code !== problemCodes['pod-not-recreated'])
    .find(({ application }) =>
      workloads.pods.some((pod) => getApplicationName(pod) === application && isStarting(pod)),
    )?.application
}

/**
 * Waits until a node may be drained, and returns a fresh assessment. Workers reboot and upgrade in
 * batches, so a loss may exist only because another node is down or has just returned. In that case
 * this waits for that node and its replicas, and changes nothing. Call `endTurn` when the node is
 * back.
 */
export const waitForTurn = (
  access: ApiAccess,
  node: string,
  intent: DrainIntent,
  onWait: (waitingFor: string) => void,
): Promise<DrainAssessment> => {
  const { kind, acceptLoss } = intent
  const clock = access.clock ?? realClock
  const nodesInMaintenance = maintenanceByAccess.get(access) ?? new Set<string>()
  maintenanceByAccess.set(access, nodesInMaintenance)

  const startedMs = clock.nowMs()
  let currentWait = { subject: 'the list of pods', sinceMs: startedMs, limitMs: 30_000 }

  /** Reports a new wait once. Returns false when its time limit has passed. */
  const keepWaitingFor = (subject: string, limitMs: number): boolean => {
    if (currentWait.subject !== subject) {
      currentWait = { subject, sinceMs: clock.nowMs(), limitMs }
      onWait(subject)
    }

    return clock.nowMs() - currentWait.sinceMs < limitMs
  }

  const mustWait = (workloads: Workloads, assessment: DrainAssessment): boolean => {
    const otherNodes = [...nodesInMaintenance].filter((name) => name !== node)
    const application = findStartingApplication(workloads, node, assessment)

    const combinedLosses =
      otherNodes.length > 0 ? predictLosses(workloads, [node, ...otherNodes], kind) : []
    if (combinedLosses.some(({ loses }) => loses === 'replica')) {
      return keepWaitingFor(`${otherNodes.join(', ')} to return`, otherNodeTimeoutMs)
    }

    if (!application) return false

    const replicas = assessment.pods.filter((pod) => getApplicationName(pod) === application)
    const declaredMs = Math.max(0, ...replicas.map(getDeclaredStartMs))
    const limitMs = declaredMs + (acceptLoss ? acceptedLossTimeoutMs : replicaTimeoutMs)
    return keepWaitingFor(`another replica of ${application}`, limitMs)
  }

  const attempt = async (): Promise<DrainAssessment | undefined> => {
    const workloads = await readWorkloads(access)
    // Nothing is awaited from here on, so two nodes cannot take their turn at once.
    const assessment = assessWorkloads(workloads, node, intent, getEvictedApplications(access))
    if (!returnsToService(kind)) return assessment
    if (mustWait(workloads, assessment)) return undefined

    nodesInMaintenance.add(node)
    return assessment
  }

  const poll = (): Promise<DrainAssessment> =>
    until(
      {
        waitsFor: null,
        everyMs: 2000,
        withinMs: Number.POSITIVE_INFINITY,
        signal: access.signal,
        clock,
      },
      attempt,
      (lastError) => {
        throw lastError
      },
    )

  const withinMs = (): number => currentWait.sinceMs + currentWait.limitMs - startedMs
  return whileWaiting({ waitsFor: () => currentWait.subject, withinMs }, poll)
}
