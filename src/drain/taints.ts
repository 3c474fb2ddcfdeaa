import type { NodeClient } from './access.js'
import { type Node, nodePath, type Taint } from './cordon.js'

/**
 * Adds or removes one taint of a node and keeps the others. A patch replaces the whole list, so the
 * resource version prevents that it overwrites a concurrent change.
 */
export const changeTaint = async (
  client: NodeClient,
  name: string,
  taint: Taint,
  desired: boolean,
): Promise<void> => {
  const node = await client.find<Node>(nodePath(name))
  const taints = node?.spec?.taints ?? []
  if (!node || taints.some((candidate) => candidate.key === taint.key) === desired) return

  const others = taints.filter((candidate) => candidate.key !== taint.key)
  const { resourceVersion } = node.metadata
  await client.patch(nodePath(name), {
    metadata: { resourceVersion },
    spec: { taints: desired ? [...others, taint] : others },
  })
}
