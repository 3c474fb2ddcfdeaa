// Predicts the outcome of draining a node, without changing anything. A loss (the last replica, a
// local volume, a pod without a controller) can be accepted with --accept-loss; an obstacle cannot.

import { isReady } from '../client/kubernetes-object.js'
import type { Loss } from '../model/plan.js'
import type { Problem } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { findEvictionBlocker } from './budgets.js'
import { getCordonReason, isNodeUnreachable, type Node } from './cordon.js'
import { type DrainKind, findStrandedApplications, predictLosses } from './losses.js'
import {
  corednsName,
  isMovable,
  isPodTerminating,
  isStandalone,
  type Pod,
  podName,
} from './pods.js'
import { findRecreationLosses } from './recreation.js'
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
}

export interface DrainAssessment {
  losses: Loss[]
  /** Problems that block the drain permanently. */
  obstacles: Problem[]
  /** Pods that are not evicted, as namespace/name. */
  kept: Set<string>
  /** Applications that fit on no other node, so the drain cannot wait for replacement pods. */
  stranded: Set<string>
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

/**
 * Predicts what a drain of this node would do. If the node returns to service, pods that fit on no
 * other node stay, because an eviction would only lengthen their outage. If the user accepts
 * losses, so do pods whose disruption budgets never allow an eviction.
 */
export const assessWorkloads = (
  workloads: Workloads,
  node: string,
  intent: DrainIntent,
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

  const isRelevant = ({ loses, application, problem }: Loss): boolean => {
    if (problem.machine !== node) return false
    if (loses === 'pod' && standalone !== 'refuse') return false

    const isAddOnRestart = kind === 'upgrade' && restartableAddOns.includes(application)
    return !isAddOnRestart
  }

  return {
    losses: predictLosses(workloads, leaving, kind, staying).filter(isRelevant),
    obstacles,
    kept,
    stranded: new Set(stranded.map(({ application }) => application)),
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
 * cordoned count as schedulable, because the command uncordons them first.
 */
export const assessDrain = async (
  access: ApiAccess,
  node: string,
  intent: DrainIntent,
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
  const assessment = assessWorkloads({ ...workloads, nodes }, node, intent)

  const podsToEvict = workloads.pods.filter(
    (pod) => pod.spec?.nodeName === node && isMovable(pod) && !assessment.kept.has(podName(pod)),
  )
  const recreationLosses = await queryApiServer(access, (client) =>
    findRecreationLosses(client, podsToEvict),
  )

  return { ...assessment, losses: [...assessment.losses, ...recreationLosses] }
}
