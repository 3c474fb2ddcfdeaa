import { isReady } from '../client/kubernetes-object.js'
import type { Loss } from '../model/plan.js'
import type { Problem } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { permanentObstacle } from './budgets.js'
import { cordonedFor, isSilent, type Node } from './cordon.js'
import { type How, lossesIn, strandedIn } from './losses.js'
import { isLeaving, isMovable, isStandalone, type Pod, podName } from './pods.js'
import { recreationLosses } from './recreation.js'
import { recentWorkloads, type Workloads } from './workloads.js'

/** Why a node is drained, and what the operator allows. */
export interface Departure {
  how: How
  /** All nodes that go at the same time. Default: only this one. */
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

export interface Assessment {
  losses: Loss[]
  /** What prevents the drain for good. */
  obstacles: Problem[]
  /** Pods that are not evicted, as namespace/name. */
  kept: Set<string>
  /** Applications without another place. No replacement of their pods can be awaited. */
  stranded: Set<string>
}

/** The reason of the cordon (see `cordon`). */
export const cordonReasons: Readonly<Record<How, string>> = {
  drain: 'drain',
  reboot: 'reboot',
  upgrade: 'upgrade',
  remove: 'removal',
}

/** Whether the node takes pods again in the same command. */
export const comesBack = (how: How): boolean => how === 'reboot' || how === 'upgrade'

/**
 * They tolerate a restart by a new kubelet. Otherwise a cluster with one worker could not be
 * upgraded without a loss.
 */
const addOns: readonly string[] = [
  'Deployment kube-system/coredns',
  'Deployment metallb-system/controller',
  'Deployment kube-system/metrics-server',
  'Deployment local-path-storage/local-path-provisioner',
]

/**
 * What a drain of this node would do. On a node that comes back, pods without another place stay,
 * because an eviction would only lengthen their outage. If the operator accepts losses, so do pods
 * whose budgets never allow an eviction.
 */
export const assess = (workloads: Workloads, node: string, departure: Departure): Assessment => {
  const { how, leaving = [node], staying, standalone = 'refuse', acceptLoss } = departure

  const counts = ({ loses, application, problem }: Loss): boolean =>
    problem.machine === node &&
    (loses !== 'pod' || standalone === 'refuse') &&
    !(how === 'upgrade' && addOns.includes(application))

  const stranded = strandedIn(workloads, leaving, staying)
  const pods = workloads.pods.filter(
    (pod) => pod.spec?.nodeName === node && isMovable(pod) && !isLeaving(pod),
  )

  const stays = (pod: Pod): boolean =>
    isStandalone(pod)
      ? standalone === 'leave' || comesBack(how)
      : comesBack(how) && stranded.some((each) => each.pods.includes(pod))

  const kept = new Set(pods.filter(stays).map(podName))
  const obstacles: Problem[] = []

  // Kubernetes deletes the pods of a silent node, whatever their budgets say.
  const isAlive = !workloads.nodes.some(
    (candidate) => candidate.metadata.name === node && isSilent(candidate),
  )

  for (const pod of pods.filter((candidate) => isAlive && !stays(candidate))) {
    const obstacle = permanentObstacle(pod, workloads.budgets)
    if (obstacle && acceptLoss && comesBack(how)) kept.add(podName(pod))
    else if (obstacle) obstacles.push({ ...obstacle.problem, machine: node })
  }

  const losses = lossesIn(workloads, leaving, how, staying).filter(counts)
  return {
    losses,
    obstacles,
    kept,
    stranded: new Set(stranded.map(({ application }) => application)),
  }
}

const reopened = (node: Node): Node => ({
  ...node,
  spec: {
    taints: (node.spec?.taints ?? []).filter(
      ({ key }) => !/^(node\.kubernetes\.io|quorate\.dev)\//.test(key),
    ),
  },
  ...(isReady(node)
    ? {}
    : { status: { ...node.status, conditions: [{ type: 'Ready', status: 'True' }] } }),
})

/**
 * `assess` for a plan. Other nodes that an interrupted run of the same command has cordoned count
 * as open, because it opens them first.
 */
export const assessDrain = async (
  access: ApiAccess,
  node: string,
  departure: Departure,
): Promise<Assessment> => {
  const workloads = await recentWorkloads(access)
  const { how } = departure
  const opens = (other: Node): boolean =>
    comesBack(how) && other.metadata.name !== node && cordonedFor(other) === cordonReasons[how]

  const found = assess(
    {
      ...workloads,
      nodes: workloads.nodes.map((other) => (opens(other) ? reopened(other) : other)),
    },
    node,
    departure,
  )

  const evicted = workloads.pods.filter(
    (pod) => pod.spec?.nodeName === node && isMovable(pod) && !found.kept.has(podName(pod)),
  )

  return {
    ...found,
    losses: [
      ...found.losses,
      ...(await queryApiServer(access, (client) => recreationLosses(client, evicted))),
    ],
  }
}
