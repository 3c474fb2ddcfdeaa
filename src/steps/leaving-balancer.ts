// Takes a load balancer that is being removed out of the virtual IP election of its manager
// (keepalived or Pacemaker).

import type { Fleet } from '../machine/fleet.js'
import {
  balancers,
  type Cluster,
  hasVirtualIp,
  isSameMachine,
  type MachineSpec,
} from '../model/cluster.js'
import type { Problem } from '../model/problem.js'
import type { Host } from '../virtual-ip/changes.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { createVipContext, toVipHost } from './vip-context.js'
import { findTooFewBalancersProblem } from './virtual-ip.js'

/** The fields of `LeavingMachines` (leave.ts) that are needed here. */
interface MachineRemoval {
  machines: readonly MachineSpec[]
  fleet: Fleet
  responds: (machine: string) => Promise<boolean>
  running?: readonly Cluster[]
}

/**
 * The virtual IP managers that a leaving machine may have joined. Empty if the cluster no longer
 * needs a virtual IP.
 */
const listJoinedManagers = async (
  ctx: StepContext,
  { machines, running = [] }: MachineRemoval,
  name: string,
): Promise<VirtualIpManager[]> => {
  const isBalancer = machines.some(
    (machine) => machine.name === name && machine.roles.includes('balancer'),
  )
  if (!isBalancer || !hasVirtualIp(ctx.cluster) || !(await ctx.inService())) return []

  return [...new Set(running.flatMap((cluster) => getVipManager(cluster) ?? []))]
}

/**
 * The problem that keeps a running balancer from leaving, if any. Only balancers that have already
 * joined count as staying.
 */
export const findBalancerRemovalBlocker = async (
  ctx: StepContext,
  removal: MachineRemoval,
  name: string,
): Promise<Problem | undefined> => {
  const [runningCluster] = removal.running ?? []
  const manager = runningCluster && getVipManager(runningCluster)
  if (!manager) return undefined

  const joinedManagers = await listJoinedManagers(ctx, removal, name)
  if (!joinedManagers.includes(manager)) return undefined

  const stays = (machine: MachineSpec): boolean =>
    ctx.cluster.machines.some((other) => isSameMachine(machine, other))

  return findTooFewBalancersProblem(manager, balancers(runningCluster).filter(stays).length)
}

/** Removes a balancer from the virtual IP election, so that the others no longer expect it. */
export const leaveVipManagers = async (
  ctx: StepContext,
  removal: MachineRemoval,
  name: string,
): Promise<void> => {
  const { machines, fleet, responds } = removal

  for (const manager of await listJoinedManagers(ctx, removal, name)) {
    const vipContext = createVipContext(ctx, manager)

    const hostAt = async (address: string): Promise<Host | undefined> => {
      const leavingMachine = machines.find((machine) => machine.address === address)
      if (!leavingMachine) return vipContext.hostAt(address)
      return (await responds(leavingMachine.name))
        ? toVipHost(fleet.machine(leavingMachine.name))
        : undefined
    }

    await manager.changes.leave?.({ ...vipContext, hostAt }, toVipHost(fleet.machine(name)))
    for (const balancer of balancers(ctx.cluster)) ctx.invalidateCache(balancer.name)
  }
}
