import { groupBy } from '../base/group-by.js'
import { cordonTaint, type Node } from '../client/kubernetes-node.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { Scenario } from '../impact/scheduler/scenario.js'
import { type Fit, Scheduler } from '../impact/scheduler/scheduler.js'
import { type SchedulingObjects, Snapshot } from '../impact/scheduler/snapshot.js'
import { isMovable } from './pods.js'

/**
 * Predicts whether pods fit on the remaining nodes while the `leaving` ones are cordoned and
 * drained. If that depends on the order of the evictions, or on the node that the scheduler chooses
 * for a pod that another one has to follow, the pod fits.
 */
export class Placement {
  readonly #scenario: Scenario
  readonly #scheduler: Scheduler

  constructor(objects: SchedulingObjects, leaving: readonly string[]) {
    const snapshot = new Snapshot(objects)
    const leavingNodes = leaving.flatMap((name) => snapshot.nodes.find(name) ?? [])
    this.#scenario = new Scenario(snapshot, leavingNodes, [cordonTaint])
    this.#scheduler = new Scheduler(this.#scenario, 'first-fit')

    for (const pod of leavingNodes.flatMap((node) => snapshot.listPods(node)).filter(isMovable)) {
      this.#scenario.remove(pod)
      this.#scenario.undecidedPods.add(pod)
    }
  }

  /** Reserves room for the pod on the first node that fits. False if there is none. */
  place(pod: Pod): boolean {
    const fit = this.#findFit(pod)
    this.#scenario.undecidedPods.delete(pod)
    if (!fit) return false

    this.#scenario.assign(pod, fit.node)
    this.#scenario.movedPods.add(pod)
    return true
  }

  /** The first node that fits, if necessary after the preemption of other pods. */
  findNode(pod: Pod): string | undefined {
    return this.#findFit(pod)?.node.metadata.name
  }

  /** The first node that fits without preemption. */
  findNodeWithRoom(pod: Pod): string | undefined {
    const fit = this.#findFit(pod)
    return fit?.preempts ? undefined : fit?.node.metadata.name
  }

  /** All nodes that fit. */
  listNodes(pod: Pod): Node[] {
    const findObstacle = this.#scheduler.createNodeCheck(pod)
    return this.#listRemainingNodes().filter((node) => findObstacle(node) === undefined)
  }

  /** Why each node does not fit, for example `w-1, w-2: not selected by its nodeSelector`. */
  explain(pod: Pod): string {
    const findObstacle = this.#scheduler.createNodeCheck(pod)
    const nodesByReason = groupBy(this.#listRemainingNodes(), (node) => findObstacle(node)?.message)

    const parts = [...nodesByReason].map(([reason, nodes]) => {
      const names = nodes.map(({ metadata }) => metadata.name)
      return `${names.length > 3 ? `${names.length} nodes` : names.join(', ')}: ${reason}`
    })

    return parts.join('; ') || 'the cluster has no other node'
  }

  #findFit(pod: Pod): Fit | undefined {
    const result = this.#scheduler.schedule(pod)
    return 'node' in result ? result : undefined
  }

  #listRemainingNodes(): Node[] {
    const { snapshot, lostNodes } = this.#scenario
    return snapshot.nodes.all.filter((node) => !lostNodes.has(node))
  }
}
