// Preserves the nodes' pod subnets across a restore. With a user-provided network plugin,
// Kubernetes gives each node the next free subnet. A node that is not in the backup could get one
// that matches neither its bridge nor the other nodes' routes, so its pods would lose the network.

import { describeError } from '../base/describe-error.js'
import type { Node } from '../client/kubernetes-node.js'
import { queryApiServer } from '../drain/access.js'
import { etcdMachines, nodes } from '../model/cluster.js'
import { restoreStaging } from '../render/etcd.js'
import type { StepContext } from './context.js'

/** Stored beside the uploaded snapshot, so that it outlives an interrupted command. */
const subnetsPath = `${restoreStaging}/pod-subnets.json`

/** With dual stack, a node has two subnets, which are separated by a comma. */
const getSubnetsByNode = (liveNodes: readonly Node[]): Record<string, string> => {
  const subnets: Record<string, string> = {}
  for (const { metadata, spec } of liveNodes) {
    if (spec?.podCIDR) subnets[metadata.name] = spec.podCIDRs?.join() ?? spec.podCIDR
  }

  return subnets
}

/**
 * Saves the pod subnets on a machine before the restore. The API may be down, which is often the
 * reason for restoring.
 */
export const savePodSubnets = async (ctx: StepContext, machine: string): Promise<void> => {
  if (ctx.cluster.network.plugin.kind === 'routed') return

  const client = await ctx.api(2000)
  const nodeList = await client
    ?.list<Node>('/api/v1/nodes', { deadlineMs: 10_000 })
    .catch((error: unknown) => {
      ctx.emit({
        type: 'note',
        level: 'warning',
        text: `nodes that are not in the backup may get other pod subnets: ${describeError(error)}`,
        machine,
      })
    })
  if (!nodeList) return

  const content = JSON.stringify(getSubnetsByNode(nodeList.items))
  await ctx.fleet.machine(machine).write([{ path: subnetsPath, content, mode: 0o600 }])
}

/**
 * Gives the nodes their saved pod subnets. Call it as soon as the restored API responds, while the
 * controller manager still waits for the backup's lease to expire.
 */
export const restorePodSubnets = async (
  ctx: StepContext,
  skippedMachines: readonly string[],
): Promise<void> => {
  const { cluster, fleet } = ctx
  const etcdMachine = etcdMachines(cluster).find(({ name }) => !skippedMachines.includes(name))
  if (!etcdMachine || cluster.network.plugin.kind === 'routed') return

  const text = await fleet.machine(etcdMachine.name).read(subnetsPath)
  if (text === undefined) return

  const savedSubnets = JSON.parse(text) as Record<string, string>
  await queryApiServer(ctx, async (client) => {
    const { items } = await client.list<Node>('/api/v1/nodes')
    const liveSubnets = getSubnetsByNode(items)
    const takenCidrs = Object.values(liveSubnets).flatMap((subnets) => subnets.split(','))

    for (const { name } of nodes(cluster)) {
      const subnets = savedSubnets[name]
      if (subnets === undefined || subnets === liveSubnets[name]) continue

      const podCIDRs = subnets.split(',')
      const node = {
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name },
        spec: { podCIDR: podCIDRs[0], podCIDRs },
      }

      const isTaken = podCIDRs.some((cidr) => takenCidrs.includes(cidr))
      if (liveSubnets[name] === undefined && !isTaken) {
        await client.apply(node, { manager: 'quorate-restore' })
      } else {
        const text = `it loses the pod subnet ${subnets}. If its pods have no network then, run: quorate machine reboot ${name}`
        ctx.emit({ type: 'note', level: 'warning', text, machine: name })
      }
    }
  })
}
