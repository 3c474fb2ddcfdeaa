import { isCordoned, isNodeUnreachable, type Node } from '../client/kubernetes-node.js'
import { problemError } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'

const getZone = ({ metadata }: Node): string | undefined =>
  metadata.labels?.['topology.kubernetes.io/zone']

/**
 * Throws other-zone-drained if nodes of another zone are cordoned, because applications with a
 * replica in each zone would have two of them evicted at the same time. Nodes without a zone are
 * exempt. So are unreachable nodes, which may never return.
 */
export const requireOtherZonesInUse = async (access: ApiAccess, name: string): Promise<void> => {
  const { items } = await queryApiServer(access, (client) => client.list<Node>('/api/v1/nodes'))
  const reachableNodes = items.filter((node) => !isNodeUnreachable(node))

  const target = reachableNodes.find((node) => node.metadata.name === name)
  const zone = target && getZone(target)
  if (zone === undefined) return

  const isInOtherZone = (node: Node): boolean =>
    getZone(node) !== undefined && getZone(node) !== zone
  const drainedNodes = reachableNodes.filter(isCordoned).filter(isInOtherZone)

  const [first] = drainedNodes
  if (!first) return

  const nodes = drainedNodes.map((node) => node.metadata.name)
  throw problemError(
    'other-zone-drained',
    { zone: getZone(first) ?? '', nodes: nodes.join(', '), node: nodes[0] ?? '' },
    { machine: name },
  )
}
