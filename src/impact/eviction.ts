// When Kubernetes evicts the pods of unreachable nodes. The node lifecycle controller waits for the
// grace period, and taints the nodes of each zone at a limited rate. Then each pod's own toleration
// has to expire.

import { groupBy } from '../base/group-by.js'
import { getNodeZone, type Node, type Taint } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import { findToleration, type Pod } from '../client/kubernetes-pod.js'
import { leaseTakeoverMs } from '../config/outage/components.js'
import type { LifecycleSettings } from './lifecycle-settings.js'
import type { TimeRange } from './report.js'

const evictionTaint: Taint = { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' }

export const unreachableTaints: readonly Taint[] = [
  { ...evictionTaint, effect: 'NoSchedule' },
  evictionTaint,
]

/** A kubelet renews its Lease at this interval by default, and more often if the grace is short. */
const leaseRenewalMs = 10_000

/** With the default lease of kube-controller-manager. A new leader restarts the grace period. */
const takeoverMs = leaseTakeoverMs({ lease: { durationMs: 15_000, retryMs: 2000 } }).highMs

/** How long a pod stays on a tainted node. Only its first matching toleration counts. */
export const getTolerationMs = (pod: Pod): number => {
  const toleration = findToleration(pod, evictionTaint)
  if (!toleration) return 0

  return Math.max(0, toleration.tolerationSeconds ?? Number.POSITIVE_INFINITY) * 1000
}

const getZoneKey = (node: Node): string => {
  const { labels = {} } = node.metadata
  const region =
    labels['failure-domain.beta.kubernetes.io/region'] ?? labels['topology.kubernetes.io/region']

  return `${region ?? ''}/${getNodeZone(node) ?? ''}`
}

const countsForZoneHealth = ({ metadata }: Node): boolean =>
  metadata.labels?.['node.kubernetes.io/exclude-disruption'] === undefined

interface ZoneHealth {
  size: number
  ready: number
}

export class EvictionSchedule {
  readonly #zones = new Map<string, ZoneHealth>()
  readonly #readyNodes: number

  constructor(
    nodes: readonly Node[],
    private readonly settings: LifecycleSettings,
  ) {
    const countedNodes = nodes.filter(countsForZoneHealth)
    for (const [key, members] of groupBy(countedNodes, getZoneKey)) {
      this.#zones.set(key, { size: members.length, ready: members.filter(isReady).length })
    }

    this.#readyNodes = countedNodes.filter(isReady).length
  }

  /**
   * The time from the failure until each node has the taint that evicts pods. A node is absent if
   * Kubernetes stops evicting in its zone.
   */
  predictTaints(lostNodes: readonly Node[], mayLoseLeader: boolean): Map<Node, TimeRange> {
    const { gracePeriodMs, monitorPeriodMs } = this.settings
    const countLost = (nodes: readonly Node[]): number =>
      nodes.filter((node) => isReady(node) && countsForZoneHealth(node)).length

    // If no zone has a ready node, the controller assumes that it is cut off itself.
    const times = new Map<Node, TimeRange>()
    if (this.#zones.size > 0 && countLost(lostNodes) === this.#readyNodes) return times

    // The controller notices both the last renewal and its expiry up to one period late.
    const min = gracePeriodMs - Math.min(leaseRenewalMs, gracePeriodMs / 4)
    const detectedMs = gracePeriodMs + 2 * monitorPeriodMs + (mayLoseLeader ? takeoverMs : 0)

    for (const [key, members] of groupBy(lostNodes, getZoneKey)) {
      const { size, ready } = this.#zones.get(key) ?? { size: 0, ready: 0 }
      const health = { size, ready: ready - countLost(members) }
      const rate = this.#getRate(health)
      if (rate <= 0) continue

      // On its way to a complete failure, a zone can be unhealthy for a moment. The controller
      // then changes the rate twice, and loses one turn.
      const mayLoseTurn = health.ready === 0 && size > 3
      const turns = members.length - (mayLoseTurn ? 0 : 1)

      const range = { min: Math.round(min), max: Math.round(detectedMs + (turns * 1000) / rate) }
      for (const node of members) times.set(node, range)
    }

    return times
  }

  /** A zone without any ready node is evicted at the normal rate (Kubernetes: ComputeZoneState). */
  #getRate({ size, ready }: ZoneHealth): number {
    const { evictionRate, secondaryEvictionRate, largeZoneSize, unhealthyZoneShare } = this.settings
    const notReady = size - ready
    const isUnhealthy = ready > 0 && notReady > 2 && notReady / size >= unhealthyZoneShare
    if (!isUnhealthy) return evictionRate

    return size > largeZoneSize ? secondaryEvictionRate : 0
  }
}
