// Recreates Nodes whose pod subnet has to change ("move"), because `spec.podCIDR` is immutable.
// With the `routed` network plugin, a node's subnet is derived from its machine's address.

import type { KubernetesClient } from '../client/kubernetes.js'
import type { Node } from '../client/kubernetes-node.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { getNodePodCidr, listPodCidrs } from '../config/pod-cidr.js'
import { queryApiServer } from '../drain/access.js'
import { nodePath } from '../drain/cordon.js'
import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import type { StepContext } from './context.js'

/**
 * Whether the Node's pod subnet differs from its machine's. That happens if a backup is restored on
 * a machine with a different address, or if the cluster had another network plugin.
 */
export const hasPodSubnetMoved = (
  cluster: Cluster,
  machine: MachineSpec,
  node: Node | undefined,
): node is Node =>
  cluster.network.plugin.kind === 'routed' &&
  node?.spec?.podCIDR !== undefined &&
  node.spec.podCIDR !== getNodePodCidr(cluster, machine)

const configMapsPath = '/api/v1/namespaces/kube-system/configmaps'
const recordLabel = 'quorate.dev/moved-node'
const getRecordName = (node: string): string => `quorate-moved-node-${node}`

/**
 * A ConfigMap that stores the replacement Node until it exists, so that a killed command loses none
 * of the user's settings.
 */
const buildMoveRecord = (replacement: KubernetesObject): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: {
    name: getRecordName(replacement.metadata.name),
    namespace: 'kube-system',
    labels: { [recordLabel]: '' },
  },
  data: { node: JSON.stringify(replacement) },
})

/** The replacement Nodes of moves that were started but not finished. */
export const listUnfinishedNodeMoves = async (
  client: Pick<KubernetesClient, 'list'>,
): Promise<Node[]> => {
  const { items: records } = await client.list(configMapsPath, { labelSelector: recordLabel })
  return records.map(({ data }) => JSON.parse((data as { node: string }).node) as Node)
}

/**
 * A complete copy, with the status. A kubelet rejects pods for good, even those of the control
 * plane, if it sees its node without the resources or labels that they need.
 */
const copyNode = ({ metadata, ...rest }: Node): Node => {
  const { name, labels, annotations, finalizers, managedFields } = metadata

  return {
    ...rest,
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels, annotations, finalizers, managedFields },
  } as Node
}

const replaceNode = async (client: KubernetesClient, replacement: Node): Promise<void> => {
  const path = nodePath(replacement.metadata.name)
  const liveNode = await client.find<Node>(path)

  if (!liveNode) {
    await client.create(replacement)
  } else if (liveNode.spec?.podCIDR === undefined) {
    // A kubelet has registered the Node in the meantime. An empty pod subnet can still be set.
    await client.patch(path, replacement)
  } else if (liveNode.spec.podCIDR !== replacement.spec?.podCIDR) {
    // Finalizers would keep the Node, and their controllers would clean up after a machine that
    // stays.
    await client.patch(path, { metadata: { finalizers: null } })
    await client.delete(path)
    await client.create(replacement)
  }

  // Otherwise quorate would own all fields, because it has created the Node.
  await client.patch(path, { metadata: { managedFields: replacement.metadata.managedFields } })
}

const finishMove = async (ctx: StepContext, replacement: Node): Promise<void> => {
  const { cluster } = ctx
  const { name } = replacement.metadata
  const machine = nodes(cluster).find((node) => node.name === name)

  if (machine) {
    const podCIDR = getNodePodCidr(cluster, machine)
    const spec = { ...replacement.spec, podCIDR, podCIDRs: listPodCidrs(cluster, machine) }
    await queryApiServer(ctx, (client) => replaceNode(client, { ...replacement, spec }))

    const text = `its pods now use ${podCIDR}, which follows from its address`
    ctx.emit({ type: 'note', level: 'info', text, machine: name })
  }

  await queryApiServer(ctx, (client) => client.delete(`${configMapsPath}/${getRecordName(name)}`))
}

/**
 * Recreates each Node whose pod subnet has moved. The new subnets cannot overlap, because the
 * addresses differ. The user's settings stay, and so do the pods, which refer to their node by
 * name.
 */
export const replaceMovedNodes = async (
  ctx: StepContext,
  liveNodes: ReadonlyMap<string, Node>,
): Promise<void> => {
  for (const machine of nodes(ctx.cluster)) {
    const node = liveNodes.get(machine.name)
    if (hasPodSubnetMoved(ctx.cluster, machine, node)) {
      await queryApiServer(ctx, (client) => client.apply(buildMoveRecord(copyNode(node))))
    }
  }

  const replacements = await queryApiServer(ctx, listUnfinishedNodeMoves)
  await Promise.all(replacements.map((replacement) => finishMove(ctx, replacement)))
}
