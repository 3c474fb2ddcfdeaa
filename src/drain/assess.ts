// Predicts the outcome of draining a node, without changing anything. A loss (the last replica, a
// local volume, a pod without a controller) can be accepted with --accept-loss; an obstacle cannot.

import { isNodeUnreachable, type Node } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  isPodTerminating,
  isStandalone,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { Loss } from '../model/plan.js'
import type { Problem } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import {
  type BlockedEviction,
  findBlockedEvictions,
  isBlockedForGood,
  isOverdue,
  toEvictionProblem,
} from './blocked-evictions.js'
import { findEvictionBlocker } from './budgets.js'
import { getCordonReason } from './cordon.js'
import { isDeletedBeforeReboot } from './daemon-pods.js'
import {
  type DrainKind,
  findStrandedApplications,
  listMovingReplicas,
  type MovingReplica,
  predictLosses,
} from './losses.js'
import { getEvictedApplications } from './paced-eviction.js'
import { corednsName, isMovable } from './pods.js'
import { findRecreationLosses } from './recreation.js'
import { isStarting } from './start-time.js'
import type { PodFailure } from './stuck-pods.js'
import { readCachedWorkloads, type Workloads } from './workloads.js'

/** Why a node is drained, and what the user allows. */
export interface DrainIntent {
  kind: DrainKind
  /** All nodes that are drained at the same time. Default: only this node. */
  leaving?: readonly string[]
  /** Nodes that the cluster will have, including those that join first. */
  staying?: readonly string[]
  /**
   * Pods without a controller would not start on another node. `refuse`, the default, counts them
   * as a loss. `leave` keeps them on the node, `delete` deletes them permanently.
   */
  standalone?: 'refuse' | 'leave' | 'delete' | undefined
  acceptLoss?: boolean | undefined
  /** For a plan: whether the command first changes this other node, which may repair its pods. */
  changesFirst?: (other: Node) => boolean
}

export interface DrainAssessment {
  losses: Loss[]
  /** Problems that block the drain permanently. */
  obstacles: Problem[]
  /** Pods that are not evicted, as namespace/name. */
  kept: Set<string>
  /** Applications that fit on no other node, so the drain cannot wait for replacement pods. */
  stranded: Set<string>
  /** Evictions that have to wait for other pods, which may still become ready. */
  delayed: BlockedEviction[]
  lastReplicas: MovingReplica[]
  /** All pods on the node. */
  pods: Pod[]
}

/** The reason that `cordon` records for each kind of drain. */
export const cordonReasons: Readonly<Record<DrainKind, string>> = {
  drain: 'drain',
  reboot: 'reboot',
  upgrade: 'upgrade',
  remove: 'removal',
}

/** Whether the same command makes the node schedulable again. */
export const returnsToService = (kind: DrainKind): boolean =>
  kind === 'reboot' || kind === 'upgrade'

/**
 * Add-ons that tolerate a restart by a new kubelet. Without this exception, a cluster with one
 * worker could not be upgraded without a loss.
 */
const restartableAddOns: readonly string[] = [
  corednsName,
  'Deployment metallb-system/controller',
  'Deployment kube-system/metrics-server',
  'Deployment local-path-storage/local-path-provisioner',
]

/** Whether a pod that an eviction waits for may fit on a node that joins first. */
const mayGetNode = (
  { failures }: BlockedEviction,
  { nodes }: Workloads,
  { staying = [] }: DrainIntent,
): boolean =>
  failures.some(({ kind }) => kind === 'unschedulable') &&
  staying.some((name) => !nodes.some(({ metadata }) => metadata.name === name))

const mayBeRepaired = (
  { pod }: PodFailure,
  { nodes }: Workloads,
  { changesFirst }: DrainIntent,
): boolean =>
  nodes.some((node) => node.metadata.name === pod?.spec?.nodeName && changesFirst?.(node))

const isOwnPod = (pod: Pod): boolean =>
  restartableAddOns.includes(getApplicationName(pod)) ||
  pod.metadata.labels?.['app.kubernetes.io/managed-by'] === 'quorate'

/** The user's pods that lose their emptyDir volumes, as `namespace/name (volumes)`. */
export const listDeletedEmptyDirs = (
  { pods, kept }: DrainAssessment,
  kind: DrainKind,
): string[] => {
  const isDeleted = (pod: Pod): boolean => {
    if (isMovable(pod)) return !kept.has(podName(pod))
    return kind === 'remove' || (kind === 'reboot' && isDeletedBeforeReboot(pod))
  }

  return pods
    .filter((pod) => isDeleted(pod) && !isPodTerminating(pod) && !isOwnPod(pod))
    .flatMap((pod) => {
      const volumes = (pod.spec?.volumes ?? []).filter(({ emptyDir }) => emptyDir)
      const names = volumes.map(({ name }) => name).join(', ')
      return names ? `${podName(pod)} (${names})` : []
    })
}

/**
 * Predicts what a drain of this node would do. If the node returns to service, pods that fit on no
 * other node stay, because an eviction would only lengthen their outage. If the user accepts
 * losses, so do pods whose disruption budgets cannot be met. `moving` names the applications that
 * this command has evicted before: their pods are waited for, whatever their age.
 */
export const assessWorkloads = (
  workloads: Workloads,
  node: string,
  intent: DrainIntent,
  moving: ReadonlySet<string> = new Set(),
): DrainAssessment => {
  const { kind, leaving = [node], staying, standalone = 'refuse', acceptLoss } = intent
  const isTemporary = returnsToService(kind)
  const stranded = findStrandedApplications(workloads, leaving, staying)

  const staysOnNode = (pod: Pod): boolean => {
    if (isStandalone(pod)) return standalone === 'leave' || isTemporary
    return isTemporary && stranded.some((application) => application.pods.includes(pod))
  }

  const pods = workloads.pods.filter(
    (pod) => pod.spec?.nodeName === node && isMovable(pod) && !isPodTerminating(pod),
  )
  const kept = new Set(pods.filter(staysOnNode).map(podName))

  // Kubernetes deletes the pods of an unreachable node regardless of their disruption budgets.
  const ignoresBudgets = workloads.nodes.some(
    (candidate) => candidate.metadata.name === node && isNodeUnreachable(candidate),
  )

  const obstacles: Problem[] = []
  for (const pod of pods) {
    if (ignoresBudgets || staysOnNode(pod)) continue

    const obstacle = findEvictionBlocker(pod, workloads.budgets)
    if (!obstacle) continue

    if (acceptLoss && isTemporary) kept.add(podName(pod))
    else obstacles.push({ ...obstacle.problem, machine: node })
  }

  const strandedNames = new Set(stranded.map(({ application }) => application))
  const listPodsToEvict = (): Pod[] =>
    ignoresBudgets ? [] : pods.filter((pod) => !kept.has(podName(pod)))

  const blocked = findBlockedEvictions(workloads, listPodsToEvict(), strandedNames)
  const hopeless = blocked.filter(
    (eviction) =>
      !moving.has(getApplicationName(eviction.pod)) &&
      !mayGetNode(eviction, workloads, intent) &&
      isBlockedForGood(
        eviction,
        workloads.nodes,
        (failure) => isOverdue(failure, eviction) && !mayBeRepaired(failure, workloads, intent),
      ),
  )

  const replicaLosses: Loss[] = []
  for (const eviction of hopeless) {
    const application = getApplicationName(eviction.pod)
    const problem = toEvictionProblem(eviction)
    if (!eviction.budget) replicaLosses.push({ loses: 'replica', application, problem })

    if (acceptLoss && isTemporary) kept.add(podName(eviction.pod))
    else if (eviction.budget) obstacles.push(problem)
    else strandedNames.add(application)
  }

  const isRelevant = ({ loses, application, problem }: Loss): boolean => {
    if (problem.machine !== node) return false
    if (loses === 'pod' && standalone !== 'refuse') return false

    const isAddOnRestart = kind === 'upgrade' && restartableAddOns.includes(application)
    return !isAddOnRestart
  }

  return {
    losses: [
      ...predictLosses(workloads, leaving, kind, staying).filter(isRelevant),
      ...replicaLosses,
    ],
    obstacles,
    kept,
    stranded: strandedNames,
    delayed: blocked.filter((eviction) => !hopeless.includes(eviction)),
    lastReplicas: listMovingReplicas(workloads, leaving, listPodsToEvict()),
    pods: workloads.pods.filter((pod) => pod.spec?.nodeName === node),
  }
}

/**
 * A copy of the node that is Ready, uncordoned, and free of Kubernetes' and quorate's own taints.
 */
const toSchedulable = (node: Node): Node => {
  const taints = (node.spec?.taints ?? []).filter(
    ({ key }) => !/^(node\.kubernetes\.io|quorate\.dev)\//.test(key),
  )
  const uncordonedNode = { ...node, spec: { taints } }
  if (isReady(node)) return uncordonedNode

  const conditions = [{ type: 'Ready', status: 'True' }]
  return { ...uncordonedNode, status: { ...node.status, conditions } }
}

/**
 * Assesses a drain for a plan. Other nodes that an interrupted run of the same command left
 * cordoned count as schedulable, because the command uncordons them first. Likewise, the starting
 * pods of the applications that it first waits for (`listAwaited`) count as ready.
 */
export const assessDrain = async (
  access: ApiAccess,
  node: string,
  intent: DrainIntent,
  listAwaited: (node: Node) => string[] = () => [],
): Promise<DrainAssessment> => {
  const workloads = await readCachedWorkloads(access)
  const { kind } = intent

  const willBeUncordoned = (other: Node): boolean =>
    returnsToService(kind) &&
    other.metadata.name !== node &&
    getCordonReason(other) === cordonReasons[kind]
  const nodes = workloads.nodes.map((other) =>
    willBeUncordoned(other) ? toSchedulable(other) : other,
  )

  const otherNodes = nodes.filter(({ metadata }) => metadata.name !== node)
  const awaited = new Set(returnsToService(kind) ? otherNodes.flatMap(listAwaited) : [])
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }
  const pods = workloads.pods.map((pod) =>
    isStarting(pod) && awaited.has(getApplicationName(pod)) ? { ...pod, status } : pod,
  )

  const assessment = assessWorkloads(
    { ...workloads, nodes, pods },
    node,
    intent,
    getEvictedApplications(access),
  )

  const podsToEvict = workloads.pods.filter(
    (pod) => pod.spec?.nodeName === node && isMovable(pod) && !assessment.kept.has(podName(pod)),
  )
  const recreationLosses = await queryApiServer(access, (client) =>
    findRecreationLosses(client, podsToEvict),
  )

  return { ...assessment, losses: [...assessment.losses, ...recreationLosses] }
}
