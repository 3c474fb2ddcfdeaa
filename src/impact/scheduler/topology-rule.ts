import type { Obstacle } from './obstacle.js'
import type { PodCounts } from './pod-counts.js'

/** A condition on the pods in a node's topology domain, such as its zone. */
export interface TopologyRule {
  obstacle: Obstacle
  counts: PodCounts
  /**
   * `domain` is undefined for a node without the topology key. `victims` is the number of counted
   * pods that preemption would remove from the node.
   */
  admits(domain: string | undefined, victims: number): boolean
  /** Set if the rule admits only domains that have a counted pod. */
  needsPods?: boolean
}
