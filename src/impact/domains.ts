// Lists the sets of nodes that can fail together.

import { groupBy } from '../base/group-by.js'
import { getNodeZone, type Node, zoneLabel } from '../client/kubernetes-node.js'
import { compareNames } from './ranking.js'
import type { FailureDomain } from './report.js'

export interface DomainMembers {
  domain: FailureDomain
  nodes: readonly Node[]
}

const listGroups = (
  nodes: readonly Node[],
  type: 'zone' | 'label',
  label: string,
  getValue: (node: Node) => string | undefined,
): DomainMembers[] =>
  [...groupBy(nodes, getValue)]
    .flatMap(([name, members]) =>
      name === undefined ? [] : { domain: { type, label, name }, nodes: members },
    )
    .sort((a, b) => compareNames(a.domain.name, b.domain.name))

export const getLabel = ({ metadata: { labels = {} } }: Node, label: string): string | undefined =>
  Object.hasOwn(labels, label) ? labels[label] : undefined

/** The values of each label, then the zones, then the nodes. */
export const listDomains = (nodes: readonly Node[], labels: readonly string[]): DomainMembers[] => {
  const sortedNodes = [...nodes].sort((a, b) => compareNames(a.metadata.name, b.metadata.name))

  return [
    ...[...new Set(labels)].flatMap((label) =>
      listGroups(sortedNodes, 'label', label, (node) => getLabel(node, label)),
    ),
    ...listGroups(sortedNodes, 'zone', zoneLabel, getNodeZone),
    ...sortedNodes.map((node) => ({
      domain: { type: 'node' as const, name: node.metadata.name },
      nodes: [node],
    })),
  ]
}
