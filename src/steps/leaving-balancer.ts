import type { Fleet } from '../machine/fleet.js'
import {
  balancers,
  type Cluster,
  hasVirtualIp,
  type MachineSpec,
  sameMachine,
} from '../model/cluster.js'
import type { Problem } from '../model/problem.js'
import type { Host } from '../virtual-ip/changes.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { hostOf, siteOf } from './balancer-site.js'
import type { StepContext } from './context.js'
import { tooFewStay } from './virtual-ip.js'

interface Departure {
  machines: readonly MachineSpec[]
  fleet: Fleet
  responds: (machine: string) => Promise<boolean>
  running?: readonly Cluster[]
}

/**
 * The managers in which a machine that leaves may take part, if the cluster still needs a virtual
 * IP.
 */
const managersOn = async (
  ctx: StepContext,
  { machines, running = [] }: Departure,
  name: string,
): Promise<VirtualIpManager[]> => {
  const isBalancer = machines.some(
    (machine) => machine.name === name && machine.roles.includes('balancer'),
  )
  if (!isBalancer || !hasVirtualIp(ctx.cluster) || !(await ctx.inService())) return []

  return [...new Set(running.flatMap((cluster) => getVipManager(cluster) ?? []))]
}

/**
 * The reason why a running balancer may not leave. Only balancers that have joined by then count as
 * staying.
 */
export const whyBalancerStays = async (
  ctx: StepContext,
  departure: Departure,
  name: string,
): Promise<Problem | undefined> => {
  const [before] = departure.running ?? []
  const manager = before && getVipManager(before)
  if (!manager || !(await managersOn(ctx, departure, name)).includes(manager)) return undefined

  const stays = (machine: MachineSpec): boolean =>
    ctx.cluster.machines.some((other) => sameMachine(machine, other))

  return tooFewStay(manager, balancers(before).filter(stays).length)
}

/** Takes a balancer out of the decision about the virtual IP, so that the others do not miss it. */
export const leaveManager = async (
  ctx: StepContext,
  departure: Departure,
  name: string,
): Promise<void> => {
  const { machines, fleet, responds } = departure
  for (const manager of await managersOn(ctx, departure, name)) {
    const site = siteOf(ctx, manager)

    const hostAt = async (address: string): Promise<Host | undefined> => {
      const leaves = machines.find((machine) => machine.address === address)
      if (!leaves) return site.hostAt(address)
      return (await responds(leaves.name)) ? hostOf(fleet.machine(leaves.name)) : undefined
    }

    await manager.changes.leave?.({ ...site, hostAt }, hostOf(fleet.machine(name)))
    for (const balancer of balancers(ctx.cluster)) ctx.forget(balancer.name)
  }
}
