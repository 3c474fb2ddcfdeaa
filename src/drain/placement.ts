import { parseMilliValue } from '../base/quantity.js'
import { isReady } from '../client/kubernetes-object.js'
import { cordonTaint, isCordoned, type Node } from './cordon.js'
import { isLeaving, listVolumeClaims, type Pod, type PodAffinityTerm, tolerates } from './pods.js'
import { lastingContainers, requestsOf } from './requests.js'
import { selects, selectsNode } from './selectors.js'
import type { Workloads } from './workloads.js'

const antiAffinityOf = ({ spec }: Pod): PodAffinityTerm[] =>
  spec?.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []

/**
 * Whether a term of `owner` selects `other`. The labels of namespaces are not read, so a selector
 * for them matches only if it is empty.
 */
const repels = (
  owner: Pod,
  { labelSelector, namespaces = [], namespaceSelector }: PodAffinityTerm,
  other: Pod,
): boolean => {
  const names =
    namespaces.length === 0 && !namespaceSelector ? [owner.metadata.namespace] : namespaces
  const isEverywhere =
    namespaceSelector !== undefined && Object.keys(namespaceSelector).length === 0
  const isThere = isEverywhere || names.includes(other.metadata.namespace)

  return isThere && labelSelector !== undefined && selects(labelSelector, other.metadata.labels)
}

const hostPortsOf = (pod: Pod): { port: string; address: string }[] =>
  lastingContainers(pod)
    .flatMap(({ ports = [] }) => ports)
    .flatMap(({ hostPort, protocol = 'TCP', hostIP }) =>
      hostPort ? [{ port: `${hostPort}/${protocol}`, address: hostIP || '0.0.0.0' }] : [],
    )

const takenPort = (pod: Pod, others: readonly Pod[]): string | undefined =>
  hostPortsOf(pod).find(({ port, address }) =>
    others
      .flatMap(hostPortsOf)
      .some(
        (taken) =>
          taken.port === port &&
          (taken.address === address || [address, taken.address].includes('0.0.0.0')),
      ),
  )?.port

const lackingResource = (
  pod: Pod,
  { status }: Node,
  others: readonly Pod[],
): string | undefined => {
  const allocatable = status?.allocatable
  if (!allocatable) return undefined

  const used = (name: string): number =>
    others.reduce((sum, other) => sum + (requestsOf(other).get(name) ?? 0), 0)

  return [...requestsOf(pod)].find(
    ([name, desired]) => desired > 0 && used(name) + desired > parseMilliValue(allocatable[name]),
  )?.[0]
}

/** The scheduler removes pods of a lower priority to make room. */
const preempts = ({ spec }: Pod, other: Pod): boolean =>
  spec?.preemptionPolicy !== 'Never' && (spec?.priority ?? 0) > (other.spec?.priority ?? 0)

/**
 * The nodes that stay, with their pods. Applies the filters of the scheduler that rule a node out
 * for certain. It leaves out the others (pod affinity, topology spread, devices), so a pod that
 * fits here can still stay Pending.
 */
export class Placement {
  readonly #places: { node: Node; pods: Pod[] }[]
  readonly #volumes: Workloads['volumes']

  constructor({ nodes, pods, volumes }: Omit<Workloads, 'budgets'>, leaving: readonly string[]) {
    const staying = nodes.filter(({ metadata }) => !leaving.includes(metadata.name))
    const places = new Map(staying.map((node) => [node.metadata.name, { node, pods: [] as Pod[] }]))
    for (const pod of pods) {
      if (!isLeaving(pod)) places.get(pod.spec?.nodeName ?? '')?.pods.push(pod)
    }
    this.#places = [...places.values()]
    this.#volumes = volumes
  }

  /** Reserves room for the pod on the first node that fits. False if there is none. */
  place(pod: Pod): boolean {
    const found = this.#firstFit(pod)
    found?.pods.push(pod)
    return found !== undefined
  }

  /** The first node that fits, if necessary after the preemption of other pods. */
  findNode(pod: Pod): string | undefined {
    return this.#firstFit(pod)?.node.metadata.name
  }

  /** The first node that fits without preemption. */
  findNodeWithRoom(pod: Pod): string | undefined {
    return this.findNode({ ...pod, spec: { ...pod.spec, preemptionPolicy: 'Never' } })
  }

  #firstFit(pod: Pod): { node: Node; pods: Pod[] } | undefined {
    return this.#places.find(({ node, pods }) => this.#obstacle(pod, node, pods) === undefined)
  }

  /** Why each node does not fit, for example `w-1, w-2: not selected by its nodeSelector`. */
  explain(pod: Pod): string {
    const byReason = new Map<string | undefined, string[]>()
    for (const { node, pods } of this.#places) {
      const reason = this.#obstacle(pod, node, pods)
      byReason.set(reason, [...(byReason.get(reason) ?? []), node.metadata.name])
    }

    const parts = [...byReason].map(
      ([reason, names]) =>
        `${names.length > 3 ? `${names.length} nodes` : names.join(', ')}: ${reason}`,
    )

    return parts.join('; ') || 'the cluster has no other node'
  }

  /** What the pod requires comes first, because a user cannot repair that on the node. */
  #obstacle(pod: Pod, node: Node, present: readonly Pod[]): string | undefined {
    const claims = listVolumeClaims(pod)
    const volume = this.#volumes.find(
      ({ claim, nodes }) => claims.includes(claim) && !selectsNode(nodes, node),
    )
    if (volume) return `no access to the volume of claim ${volume.claim}`
    if (!selects({ matchLabels: pod.spec?.nodeSelector ?? {} }, node.metadata.labels)) {
      return 'not selected by its nodeSelector'
    }
    if (
      !selectsNode(
        pod.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
        node,
      )
    ) {
      return 'not selected by its node affinity'
    }

    if (!isReady(node)) return 'not Ready'
    if (isCordoned(node) && !tolerates(pod, cordonTaint)) return 'cordoned'

    const taint = node.spec?.taints?.find(
      (candidate) => candidate.effect !== 'PreferNoSchedule' && !tolerates(pod, candidate),
    )
    if (taint) return `taint ${taint.key}`

    const others = present.filter((other) => !preempts(pod, other))
    const port = takenPort(pod, others)
    if (port) return `host port ${port} in use`

    const resource = lackingResource(pod, node, others)
    if (resource) return `insufficient ${resource}`

    return this.#isRepelled(pod, node) ? 'pod anti-affinity' : undefined
  }

  /**
   * Anti-affinity counts in both directions: that of the pod, and that of the pods that are there.
   */
  #isRepelled(pod: Pod, target: Node): boolean {
    const own = antiAffinityOf(pod)
    return this.#places.some(({ node, pods }) => {
      const isNear = ({ topologyKey }: PodAffinityTerm): boolean => {
        const domain = target.metadata.labels?.[topologyKey]
        return domain !== undefined && node.metadata.labels?.[topologyKey] === domain
      }

      const near = own.filter(isNear)

      const conflicts = (other: Pod): boolean =>
        near.some((term) => repels(pod, term, other)) ||
        antiAffinityOf(other).some((term) => isNear(term) && repels(other, term, pod))

      return pods.some((other) => conflicts(other) && !(node === target && preempts(pod, other)))
    })
  }
}
