import type { CheckResult } from '../../model/check.js'
import type { NodeIdentity } from '../faults/power/power-records.js'
import { type ApiState, listReadyNames } from './api-state.js'
import { evaluateApiHealth } from './health.js'
import { assignReplacements, identifyNodes } from './replacements.js'

const isOnlyWorker = ({ roles }: NodeIdentity): boolean => roles.every((role) => role === 'worker')

const includesNode = (nodes: readonly NodeIdentity[], { uid }: NodeIdentity): boolean =>
  nodes.some((node) => node.uid === uid)

/**
 * Knows which Nodes a healthy cluster has, while others add, remove and replace them. A control
 * plane, an etcd member and a Node that the drill has turned off must return or be replaced. Any
 * other worker may leave: whether it is missed shows in the workloads.
 */
export class NodeTracker {
  /** That of the last check. */
  lastState: ApiState
  #before: NodeIdentity[]
  #lost: readonly string[] = []

  constructor(state: ApiState) {
    this.lastState = state
    this.#before = identifyNodes(state)
  }

  markLost(machines: readonly string[]): void {
    this.#lost = machines
  }

  check(state: ApiState): CheckResult[] {
    this.lastState = state
    return evaluateApiHealth({ machines: this.#listExpected(state) }, state)
  }

  /** Makes this the state with which later ones are compared. Returns a line for each change. */
  advance(state: ApiState): string[] {
    const ready = listReadyNames(state)
    const expected = this.#listExpected(state)
    const present = identifyNodes(state)

    const left = this.#before.filter((node) => !includesNode(present, node))
    const joined = present.filter(
      (node) =>
        !includesNode(this.#before, node) &&
        (ready.includes(node.name) || includesNode(expected, node)),
    )

    this.#before = [...expected, ...joined.filter((node) => !includesNode(expected, node))]
    this.#lost = []

    return [
      ...left.map(({ name }) => `Node ${name} has left the cluster`),
      ...joined.map(({ name }) => `Node ${name} has joined the cluster`),
    ]
  }

  /** The Nodes that have to be there and healthy. */
  #listExpected(state: ApiState): NodeIdentity[] {
    const present = identifyNodes(state)
    const newcomers = present.filter((node) => !includesNode(this.#before, node))
    const remaining = this.#before.filter((node) => includesNode(present, node))

    const hasWorkers = present.some(({ roles }) => roles.includes('worker'))
    const missed = this.#before.filter(
      (node) =>
        !includesNode(present, node) &&
        (!isOnlyWorker(node) || this.#lost.includes(node.name) || !hasWorkers),
    )

    const replacements = assignReplacements(missed, newcomers, listReadyNames(state))

    // A member that is joining already counts for the quorum.
    const joining = newcomers.filter((node) => !isOnlyWorker(node))
    const substitutes = missed.map((node) => replacements.get(node.name) ?? node)

    return [...new Set([...remaining, ...substitutes, ...joining])]
  }
}
