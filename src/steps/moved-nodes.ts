import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { podCidrOf, podCidrsOf } from '../config/pod-cidr.js'
import { queryApiServer } from '../drain/access.js'
import { type Node, nodePath } from '../drain/cordon.js'
import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import type { StepContext } from './context.js'

/**
 * Whether the node has another pod subnet than its machine. That happens if a backup is restored on
 * a machine with another address.
 */
export const hasMoved = (
  cluster: Cluster,
  machine: MachineSpec,
  node: Node | undefined,
): node is Node =>
  cluster.network.plugin.kind === 'routed' &&
  node?.spec?.podCIDR !== undefined &&
  node.spec.podCIDR !== podCidrOf(cluster, machine)

/**
 * A ConfigMap holds the next node until it exists, so that a killed command loses no setting of the
 * owner.
 */
const notes = '/api/v1/namespaces/kube-system/configmaps'
const noteLabel = 'quorate.dev/moved-node'
const noteName = (node: string): string => `quorate-moved-node-${node}`

const noteOf = (next: KubernetesObject): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: {
    name: noteName(next.metadata.name),
    namespace: 'kube-system',
    labels: { [noteLabel]: '' },
  },
  data: { node: JSON.stringify(next) },
})

/** The next nodes of replacements that were begun. */
export const unfinishedMoves = async (client: Pick<KubernetesClient, 'list'>): Promise<Node[]> =>
  (await client.list(notes, { labelSelector: noteLabel })).items.map(
    ({ data }) => JSON.parse((data as { node: string }).node) as Node,
  )

/**
 * A complete copy, with the status. A kubelet rejects pods for good, even those of the control
 * plane, if it sees its node without the resources or labels that they need.
 */
const copyOf = ({ metadata, ...rest }: Node): Node => {
  const { name, labels, annotations, finalizers, managedFields } = metadata as Node['metadata'] & {
    finalizers?: string[]
  }

  return {
    ...rest,
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels, annotations, finalizers, managedFields },
  } as Node
}

const replace = async (client: KubernetesClient, next: Node): Promise<void> => {
  const path = nodePath(next.metadata.name)
  const present = await client.find<Node>(path)
  if (present?.spec?.podCIDR !== undefined && present.spec.podCIDR !== next.spec?.podCIDR) {
    // Finalizers would keep the node, and let their programs clean up after a machine that stays.
    await client.patch(path, { metadata: { finalizers: null } })
    await client.delete(path)
    await client.create(next)
  } else if (!present) {
    await client.create(next)
  }
  // A kubelet has registered it in between. An empty pod subnet can be set.
  else if (present.spec?.podCIDR === undefined) {
    await client.patch(path, next)
  }

  // Otherwise all fields would count as quorate's, because it has created the node.
  await client.patch(path, { metadata: { managedFields: next.metadata.managedFields } })
}

/**
 * Creates each node that has moved again, because Kubernetes cannot change its pod subnet. The
 * subnets of all machines follow from their addresses, so they cannot overlap. The settings of the
 * owner stay, and so do the pods, which refer to their node by name.
 */
export const replaceMovedNodes = async (
  ctx: StepContext,
  seen: ReadonlyMap<string, Node>,
): Promise<void> => {
  const { cluster } = ctx
  for (const machine of nodes(cluster)) {
    const node = seen.get(machine.name)
    if (hasMoved(cluster, machine, node)) {
      await queryApiServer(ctx, (client) => client.apply(noteOf(copyOf(node))))
    }
  }

  const moves = (await queryApiServer(ctx, unfinishedMoves)).map(async (next) => {
    const { name } = next.metadata
    const machine = nodes(cluster).find((node) => node.name === name)
    if (machine) {
      const podCIDR = podCidrOf(cluster, machine)
      const spec = { ...next.spec, podCIDR, podCIDRs: podCidrsOf(cluster, machine) }
      await queryApiServer(ctx, (client) => replace(client, { ...next, spec }))

      ctx.emit({
        type: 'note',
        level: 'info',
        text: `has another address than before, so its pods now use ${podCIDR}`,
        machine: name,
      })
    }

    await queryApiServer(ctx, (client) => client.delete(`${notes}/${noteName(name)}`))
  })

  await Promise.all(moves)
}
