// A simplified kube-scheduler, which predicts whether the pods of a drained node fit elsewhere.

import { parseMilliValue } from '../base/quantity.js'
import { cordonTaint, isCordoned, type Node } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import {
  isPodTerminating,
  listVolumeClaims,
  type Pod,
  type PodAffinityTerm,
  tolerates,
} from '../client/kubernetes-pod.js'
import { getPodRequests, listLongRunningContainers } from '../client/kubernetes-pod-requests.js'
import { matchesLabelSelector, matchesNodeSelector } from '../client/kubernetes-selector.js'
import type { Workloads } from './workloads.js'

const getAntiAffinityTerms = ({ spec }: Pod): PodAffinityTerm[] =>
  spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []

/**
 * Whether an affinity term of `owner` selects `other`. Namespace labels are not read, so a
 * namespace selector matches only if it is empty.
 */
const termSelectsPod = (
  owner: Pod,
  { labelSelector, namespaces = [], namespaceSelector }: PodAffinityTerm,
  other: Pod,
): boolean => {
  const names =
    namespaces.length === 0 && !namespaceSelector ? [owner.metadata.namespace] : namespaces
  const selectsAllNamespaces =
    namespaceSelector !== undefined && Object.keys(namespaceSelector).length === 0
  const selectsNamespace = selectsAllNamespaces || names.includes(other.metadata.namespace)

  return (
    selectsNamespace &&
    labelSelector !== undefined &&
    matchesLabelSelector(labelSelector, other.metadata.labels)
  )
}

interface HostPort {
  /** With the protocol, such as `80/TCP`. */
  port: string
  address: string
}

const listHostPorts = (pod: Pod): HostPort[] =>
  listLongRunningContainers(pod)
    .flatMap(({ ports = [] }) => ports)
    .filter(({ hostPort }) => hostPort)
    .map(({ hostPort, protocol = 'TCP', hostIP }) => ({
      port: `${hostPort}/${protocol}`,
      address: hostIP || '0.0.0.0',
    }))

const portsOverlap = (a: HostPort, b: HostPort): boolean => {
  if (a.port !== b.port) return false
  return a.address === b.address || [a.address, b.address].includes('0.0.0.0')
}

const findPortConflict = (pod: Pod, others: readonly Pod[]): string | undefined => {
  const isInUse = (hostPort: HostPort): boolean =>
    others.flatMap(listHostPorts).some((usedPort) => portsOverlap(hostPort, usedPort))

  return listHostPorts(pod).find(isInUse)?.port
}

const findInsufficientResource = (
  pod: Pod,
  { status }: Node,
  others: readonly Pod[],
): string | undefined => {
  const allocatable = status?.allocatable
  if (!allocatable) return undefined

  const sumRequests = (name: string): number =>
    others.reduce((sum, other) => sum + (getPodRequests(other).get(name) ?? 0), 0)

  for (const [name, request] of getPodRequests(pod)) {
    if (request > 0 && sumRequests(name) + request > parseMilliValue(allocatable[name])) return name
  }

  return undefined
}

/** The scheduler removes pods of a lower priority to make room. */
const preempts = ({ spec }: Pod, other: Pod): boolean =>
  spec?.preemptionPolicy !== 'Never' && (spec?.priority ?? 0) > (other.spec?.priority ?? 0)

/**
 * Simulates scheduling on the remaining nodes. Applies the scheduler filters that rule a node out
 * for certain. It omits the others (pod affinity, topology spread, devices), so a pod that fits
 * here can still stay Pending.
 */
export class Placement {
  readonly #candidates: { node: Node; pods: Pod[] }[]
  readonly #volumes: Workloads['volumes']

  constructor({ nodes, pods, volumes }: Omit<Workloads, 'budgets'>, leaving: readonly string[]) {
    const remainingNodes = nodes.filter(({ metadata }) => !leaving.includes(metadata.name))
    const candidates = new Map(
      remainingNodes.map((node) => [node.metadata.name, { node, pods: [] as Pod[] }]),
    )
    for (const pod of pods) {
      if (!isPodTerminating(pod)) candidates.get(pod.spec?.nodeName ?? '')?.pods.push(pod)
    }
    this.#candidates = [...candidates.values()]
    this.#volumes = volumes
  }

  /** Reserves room for the pod on the first node that fits. False if there is none. */
  place(pod: Pod): boolean {
    const candidate = this.#findFirstFit(pod)
    candidate?.pods.push(pod)
    return candidate !== undefined
  }

  /** The first node that fits, if necessary after the preemption of other pods. */
  findNode(pod: Pod): string | undefined {
    return this.#findFirstFit(pod)?.node.metadata.name
  }

  /** All nodes that fit. */
  listNodes(pod: Pod): Node[] {
    return this.#candidates
      .filter(({ node, pods }) => this.#findObstacle(pod, node, pods) === undefined)
      .map(({ node }) => node)
  }

  /** The first node that fits without preemption. */
  findNodeWithRoom(pod: Pod): string | undefined {
    return this.findNode({ ...pod, spec: { ...pod.spec, preemptionPolicy: 'Never' } })
  }

  #findFirstFit(pod: Pod): { node: Node; pods: Pod[] } | undefined {
    return this.#candidates.find(
      ({ node, pods }) => this.#findObstacle(pod, node, pods) === undefined,
    )
  }

  /** Why each node does not fit, for example `w-1, w-2: not selected by its nodeSelector`. */
  explain(pod: Pod): string {
    const nodesByReason = new Map<string | undefined, string[]>()
    for (const { node, pods } of this.#candidates) {
      const reason = this.#findObstacle(pod, node, pods)
      nodesByReason.set(reason, [...(nodesByReason.get(reason) ?? []), node.metadata.name])
    }

    const parts = [...nodesByReason].map(
      ([reason, names]) =>
        `${names.length > 3 ? `${names.length} nodes` : names.join(', ')}: ${reason}`,
    )

    return parts.join('; ') || 'the cluster has no other node'
  }

  /**
   * Why the pod does not fit on the node. The pod's own requirements are reported first, because a
   * user cannot fix those on the node.
   */
  #findObstacle(pod: Pod, node: Node, nodePods: readonly Pod[]): string | undefined {
    const claims = listVolumeClaims(pod)
    const volume = this.#volumes.find(
      ({ claim, nodes }) => claims.includes(claim) && !matchesNodeSelector(nodes, node),
    )
    if (volume) return `no access to the volume of claim ${volume.claim}`

    const matchLabels = pod.spec?.nodeSelector ?? {}
    if (!matchesLabelSelector({ matchLabels }, node.metadata.labels)) {
      return 'not selected by its nodeSelector'
    }

    const nodeAffinity = pod.spec?.affinity?.nodeAffinity
    if (!matchesNodeSelector(nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution, node)) {
      return 'not selected by its node affinity'
    }

    if (!isReady(node)) return 'not Ready'
    if (isCordoned(node) && !tolerates(pod, cordonTaint)) return 'cordoned'

    const taint = node.spec?.taints?.find(
      (candidate) => candidate.effect !== 'PreferNoSchedule' && !tolerates(pod, candidate),
    )
    if (taint) return `taint ${taint.key}`

    const others = nodePods.filter((other) => !preempts(pod, other))
    const port = findPortConflict(pod, others)
    if (port) return `host port ${port} in use`

    const resource = findInsufficientResource(pod, node, others)
    if (resource) return `insufficient ${resource}`

    return this.#violatesAntiAffinity(pod, node) ? 'pod anti-affinity' : undefined
  }

  /** Anti-affinity applies in both directions: the new pod's terms, and those of existing pods. */
  #violatesAntiAffinity(pod: Pod, target: Node): boolean {
    const podTerms = getAntiAffinityTerms(pod)
    return this.#candidates.some(({ node, pods }) => {
      const sharesTopology = ({ topologyKey }: PodAffinityTerm): boolean => {
        const domain = target.metadata.labels?.[topologyKey]
        return domain !== undefined && node.metadata.labels?.[topologyKey] === domain
      }

      const applicableTerms = podTerms.filter(sharesTopology)

      const conflicts = (other: Pod): boolean =>
        applicableTerms.some((term) => termSelectsPod(pod, term, other)) ||
        getAntiAffinityTerms(other).some(
          (term) => sharesTopology(term) && termSelectsPod(other, term, pod),
        )

      const isPreempted = (other: Pod): boolean => node === target && preempts(pod, other)
      return pods.some((other) => conflicts(other) && !isPreempted(other))
    })
  }
}
