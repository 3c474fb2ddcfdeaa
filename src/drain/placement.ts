import { getOrCreate } from '../base/get-or-create.js'
import { groupBy } from '../base/group-by.js'
import { cordonTaint, type Node } from '../client/kubernetes-node.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { Scenario } from '../impact/scheduler/scenario.js'
import { type Fit, Scheduler } from '../impact/scheduler/scheduler.js'
import { type SchedulingObjects, Snapshot } from '../impact/scheduler/snapshot.js'
import type { Budget } from './budgets.js'
import { isMovable } from './pods.js'
import { type Preemption, predictPreemption } from './victims.js'

type PlacementObjects = SchedulingObjects & { budgets?: readonly Budget[] }

/** An assessment places pods several times, and indexing the cluster is most of that work. */
const snapshots = new WeakMap<SchedulingObjects, Snapshot>()

/**
 * Predicts whether pods fit on the remaining nodes while the `leaving` ones are cordoned and
 * drained. If that depends on the order of the evictions, or on the node that the scheduler chooses
 * for a pod that another one has to follow, the pod fits.
 */
export class Placement {
  /** The pods that `place` has found room for only at the expense of others. */
  readonly preemptions: Preemption[] = []

  readonly #scenario: Scenario
  readonly #scheduler: Scheduler
  readonly #budgets: readonly Budget[]
  readonly #changedPods = new Map<Node, readonly Pod[]>()

  /** With `keepsPods`, the pods of the leaving nodes still run, as they do in a rolling restart. */
  constructor(objects: PlacementObjects, leaving: readonly string[], { keepsPods = false } = {}) {
    const snapshot = getOrCreate(snapshots, objects, () => new Snapshot(objects))
    const leavingNodes = leaving.flatMap((name) => snapshot.nodes.find(name) ?? [])
    this.#scenario = new Scenario(snapshot, leavingNodes, [cordonTaint])
    this.#scheduler = new Scheduler(this.#scenario, 'first-fit')
    this.#budgets = objects.budgets ?? []
    if (keepsPods) return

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

    const preemption = fit.preempts ? this.#findPreemption(pod) : undefined
    const { node = fit.node, victims = [] } = preemption ?? {}
    if (preemption && victims.length > 0) this.preemptions.push(preemption)

    const remainingPods = this.#listPods(node).filter((other) => !victims.includes(other))
    this.#changedPods.set(node, [...remainingPods, pod])
    this.#scenario.assign(pod, node)
    this.#scenario.movedPods.add(pod)
    return true
  }

  /** Whether the pod is kept from a node only by the resources or ports that other pods use. */
  lacksOnlyRoom(pod: Pod): boolean {
    const findObstacle = this.#scheduler.createNodeCheck(pod)
    return this.#listRemainingNodes().some((node) =>
      ['insufficient-resources', 'host-port'].includes(findObstacle(node)?.reason ?? ''),
    )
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

  #listPods(node: Node): readonly Pod[] {
    return this.#changedPods.get(node) ?? this.#scenario.snapshot.listPods(node)
  }

  #findPreemption(pod: Pod): Preemption | undefined {
    return predictPreemption(pod, this.listNodes(pod), {
      listPods: (node) => this.#listPods(node),
      terms: this.#scenario.snapshot.terms,
      budgets: this.#budgets,
    })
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
