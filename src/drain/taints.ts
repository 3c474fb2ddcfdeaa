import type { Node, Taint } from '../client/kubernetes-node.js'
import type { NodeClient } from './access.js'
import { nodePath } from './cordon.js'

/**
 * Adds or removes one taint of a node and keeps the others. A patch replaces the whole list, so the
 * resource version keeps it from overwriting a concurrent change.
 */
export const changeTaint = async (
  client: NodeClient,
  name: string,
  taint: Taint,
  shouldBePresent: boolean,
): Promise<void> => {
  const node = await client.find<Node>(nodePath(name))
  if (!node) return

  const taints = node.spec?.taints ?? []
  const isPresent = taints.some(({ key }) => key === taint.key)
  if (isPresent === shouldBePresent) return

  const otherTaints = taints.filter((candidate) => candidate.key !== taint.key)
  const { resourceVersion } = node.metadata
  await client.patch(nodePath(name), {
    metadata: { resourceVersion },
    spec: { taints: shouldBePresent ? [...otherTaints, taint] : otherTaints },
  })
}
