/**
 * With the owner's network plugin, Kubernetes gives each node the next free pod subnet. A node that
 * is not in a backup could get another one after the restore than its bridge and the routes of the
 * others have, and its pods would lose their network.
 */

import { describeError } from '../base/reason.js'
import { queryApiServer } from '../drain/access.js'
import type { Node } from '../drain/cordon.js'
import { etcdMachines, nodes } from '../model/cluster.js'
import { restoreStaging } from '../render/etcd.js'
import type { StepContext } from './context.js'

/** Beside the uploaded snapshot, so that it outlives an interrupted command. */
const path = `${restoreStaging}/pod-subnets.json`

/** With dual stack, a node has two, which are separated by a comma. */
const subnetsOf = (all: readonly Node[]): Record<string, string> =>
  Object.fromEntries(
    all.flatMap(({ metadata, spec }) =>
      spec?.podCIDR ? [[metadata.name, spec.podCIDRs?.join() ?? spec.podCIDR]] : [],
    ),
  )

/** Before the restore. The API may be down, which is often the reason for it. */
export const notePodSubnets = async (ctx: StepContext, machine: string): Promise<void> => {
  if (ctx.cluster.network.plugin.kind === 'routed') return

  const listed = await (await ctx.api(2000))
    ?.list<Node>('/api/v1/nodes', { deadlineMs: 10_000 })
    .catch((error: unknown) => {
      ctx.emit({
        type: 'note',
        level: 'warning',
        text: `nodes that are not in the backup may get other pod subnets: ${describeError(error)}`,
        machine,
      })
    })

  if (listed) {
    await ctx.fleet
      .machine(machine)
      .write([{ path, content: JSON.stringify(subnetsOf(listed.items)), mode: 0o600 }])
  }
}

/**
 * As soon as the restored API answers. The controller manager then still waits for the lease in the
 * backup to expire.
 */
export const keepPodSubnets = async (
  ctx: StepContext,
  absent: readonly string[],
): Promise<void> => {
  const { cluster, fleet } = ctx
  const holder = etcdMachines(cluster).find(({ name }) => !absent.includes(name))
  const text =
    holder && cluster.network.plugin.kind !== 'routed'
      ? await fleet.machine(holder.name).read(path)
      : undefined
  if (text === undefined) return

  const before = JSON.parse(text) as Record<string, string>
  await queryApiServer(ctx, async (client) => {
    const now = subnetsOf((await client.list<Node>('/api/v1/nodes')).items)
    for (const { name } of nodes(cluster)) {
      const subnets = before[name]
      if (subnets === undefined || subnets === now[name]) continue

      const podCIDRs = subnets.split(',')
      const node = {
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name },
        spec: { podCIDR: podCIDRs[0], podCIDRs },
      }

      const isTaken = Object.values(now).some((others) =>
        others.split(',').some((other) => podCIDRs.includes(other)),
      )
      if (now[name] === undefined && !isTaken) {
        await client.apply(node, { manager: 'quorate-restore' })
      } else {
        const text = `it loses the pod subnet ${subnets}. If its pods have no network then, run: quorate machine reboot ${name}`
        ctx.emit({ type: 'note', level: 'warning', text, machine: name })
      }
    }
  })
}
