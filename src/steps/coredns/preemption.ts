// Predicts whether a CoreDNS rollout would make the scheduler preempt an application's pod. That
// counts as a "loss", which the user must allow with --accept-loss.

import { getApplicationName, isPodTerminating, type Pod } from '../../client/kubernetes-pod.js'
import type { ApiAccess } from '../../drain/access.js'
import { Placement } from '../../drain/placement.js'
import { corednsName, isMovable } from '../../drain/pods.js'
import { readCachedWorkloads, type Workloads } from '../../drain/workloads.js'
import type { Cluster } from '../../model/cluster.js'
import type { Loss } from '../../model/plan.js'
import { problem } from '../../model/problem.js'
import { maxDnsReplicasPerNode } from '../../render/coredns-scheduling.js'
import type { ObjectReview } from '../edits/managed-objects.js'
import { formatObjectName } from '../edits/object-record.js'
import { replacesServingPods } from '../kube-proxy-rollout.js'
import { type CorednsDeployment, isCorednsPod, withoutSpreadConstraints } from './deployment.js'

/** The value of the PriorityClass system-cluster-critical. */
const criticalPriority = 2_000_000_000

export interface Rollout {
  /** A pod of the desired template. */
  pod: Pod
  replicas: number
  /** False for a scale-up, in which the current replicas keep running. */
  replacesPods: boolean
  maxPerNode: number | undefined
}

/**
 * Simulates a rollout of CoreDNS. Each new replica is scheduled while the one that it replaces is
 * still terminating. Returns the node on which the scheduler would have to preempt pods, if any.
 */
export const findPreemptedNode = (
  workloads: Workloads,
  { pod: template, replicas, replacesPods, maxPerNode = replicas }: Rollout,
): string | undefined => {
  const pod = withoutSpreadConstraints(template)
  const otherPods = workloads.pods.filter((candidate) => !isCorednsPod(candidate))
  const currentPods = workloads.pods.filter(
    (candidate) => isCorednsPod(candidate) && !isPodTerminating(candidate),
  )
  const outdatedPods = replacesPods ? currentPods : []
  const updatedPods = replacesPods ? [] : currentPods

  const isAtLimit = (node: string): boolean =>
    updatedPods.filter(({ spec }) => spec?.nodeName === node).length >= maxPerNode

  while (updatedPods.length < replicas) {
    const excludedNodes = workloads.nodes.map(({ metadata }) => metadata.name).filter(isAtLimit)
    const placement = new Placement(
      { ...workloads, pods: [...otherPods, ...outdatedPods, ...updatedPods] },
      excludedNodes,
    )
    const spec = { ...pod.spec, priority: criticalPriority }

    const nodeName = placement.findNodeWithRoom(pod)
    if (nodeName === undefined) return placement.findNode({ ...pod, spec })

    updatedPods.push({ ...pod, spec: { ...spec, nodeName } })
    outdatedPods.shift()
  }

  return undefined
}

/**
 * Finds the application that could lose a pod because a new CoreDNS replica fits on no node without
 * preemption. Reports nothing while DNS is down, because repairing it takes priority.
 */
export const findPreemptionLosses = async (
  ctx: ApiAccess & { cluster: Cluster },
  reviews: readonly ObjectReview[],
): Promise<Loss[]> => {
  const review = reviews.find(({ desired }) => formatObjectName(desired) === corednsName)
  const live = review?.live as CorednsDeployment | undefined
  if (!review || !live?.status?.readyReplicas) return []

  // If the user has scaled the Deployment, quorate does not declare its replicas.
  const { replicas = live.spec.replicas } = (review.applied as CorednsDeployment).spec
  const replacesPods = replacesServingPods(review)
  if (!replacesPods && replicas <= live.spec.replicas) return []

  const { metadata, spec } = (review.desired as CorednsDeployment).spec.template
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, name: 'coredns', namespace: 'kube-system' },
    spec,
  }

  const workloads = await readCachedWorkloads(ctx)
  const node = findPreemptedNode(workloads, {
    pod,
    replicas,
    replacesPods,
    maxPerNode: maxDnsReplicasPerNode(ctx.cluster),
  })
  if (node === undefined) return []

  const [victim] = workloads.pods
    .filter(
      (candidate) =>
        candidate.spec?.nodeName === node && isMovable(candidate) && !isCorednsPod(candidate),
    )
    .sort((a, b) => (a.spec?.priority ?? 0) - (b.spec?.priority ?? 0))
  const application = victim ? getApplicationName(victim) : 'a DaemonSet'

  return [
    {
      loses: 'replica',
      application,
      problem: problem('coredns-would-preempt', { application, node }, { machine: node }),
    },
  ]
}
