import { getOrCreate } from '../../base/get-or-create.js'
import { groupBy } from '../../base/group-by.js'
import type { Node } from '../../client/kubernetes-node.js'
import type { NodeSelector } from '../../client/kubernetes-selector.js'
import type { NodeFilter } from './node-filters.js'

/** Equal requests to a `NodeIndex` return the same array, so it can be the key of a cache. */
export type NodeList = readonly Node[]

/** Nodes by their value of a label. The key of those without the label is undefined. */
export type NodesByDomain = ReadonlyMap<string | undefined, NodeList>

/** Filters and groups the nodes of a cluster. Each result is computed once. */
export class NodeIndex {
  readonly #byName: ReadonlyMap<string, Node>
  readonly #positions: ReadonlyMap<Node, number>
  readonly #filtered = new Map<NodeList, Map<string, NodeList>>()
  readonly #grouped = new Map<NodeList, Map<string, NodesByDomain>>()

  constructor(readonly all: NodeList) {
    this.#byName = new Map(all.map((node) => [node.metadata.name, node]))
    this.#positions = new Map(all.map((node, position) => [node, position]))
  }

  find(name: string | undefined): Node | undefined {
    return this.#byName.get(name ?? '')
  }

  filter(nodes: NodeList, { key, selector, findObstacle }: NodeFilter): NodeList {
    const results = getOrCreate(this.#filtered, nodes, () => new Map())

    return getOrCreate(results, key, () => {
      const candidates = selector ? this.#listCandidates(nodes, selector) : nodes
      const accepted = candidates.filter((node) => findObstacle(node) === undefined)
      return accepted.length === nodes.length ? nodes : accepted
    })
  }

  filterAll(filters: readonly NodeFilter[]): NodeList {
    return filters.reduce((nodes, filter) => this.filter(nodes, filter), this.all)
  }

  group(nodes: NodeList, label: string): NodesByDomain {
    const results = getOrCreate(this.#grouped, nodes, () => new Map())
    return getOrCreate(results, label, () =>
      groupBy(nodes, (node) => node.metadata.labels?.[label]),
    )
  }

  /**
   * A superset of the nodes that match. Each local volume has its own selector, so testing all
   * nodes against it would take quadratic time.
   */
  #listCandidates(nodes: NodeList, { nodeSelectorTerms }: NodeSelector): NodeList {
    const candidates = new Set<Node>()
    for (const { matchExpressions = [] } of nodeSelectorTerms) {
      const [smallest] = matchExpressions
        .filter(({ operator }) => operator === 'In')
        .map(({ key, values = [] }) =>
          values.map((value) => this.group(nodes, key).get(value) ?? []),
        )
        .sort((a, b) => countNodes(a) - countNodes(b))
      if (!smallest) return nodes

      for (const node of smallest.flat()) candidates.add(node)
    }

    const getPosition = (node: Node): number => this.#positions.get(node) ?? 0
    return [...candidates].sort((a, b) => getPosition(a) - getPosition(b))
  }
}

const countNodes = (lists: readonly NodeList[]): number =>
  lists.reduce((sum, nodes) => sum + nodes.length, 0)
