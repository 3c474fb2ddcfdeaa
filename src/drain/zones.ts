import { problemError } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { isCordoned, isSilent, type Node } from './cordon.js'

const zoneOf = ({ metadata }: Node): string | undefined =>
  metadata.labels?.['topology.kubernetes.io/zone']

/**
 * Throws other-zone-drained if nodes of another zone are cordoned. Applications with a replica in
 * each zone would have two of them moved away at the same time. A node without a zone has no such
 * rule. Neither has a dead one, which may never return.
 */
export const requireOtherZonesInUse = async (access: ApiAccess, name: string): Promise<void> => {
  const { items } = await queryApiServer(access, (client) => client.list<Node>('/api/v1/nodes'))
  const zone = items.filter((item) => item.metadata.name === name && !isSilent(item)).map(zoneOf)[0]
  const others = items.filter(
    (item) =>
      isCordoned(item) &&
      !isSilent(item) &&
      zone !== undefined &&
      ![undefined, zone].includes(zoneOf(item)),
  )

  const [first] = others
  if (!first) return

  const nodes = others.map((other) => other.metadata.name)
  throw problemError(
    'other-zone-drained',
    { zone: zoneOf(first) ?? '', nodes: nodes.join(', '), node: nodes[0] ?? '' },
    { machine: name },
  )
}
