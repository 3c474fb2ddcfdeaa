import { type Cluster, hasEtcdPod, nodes } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import type { StepContext } from './context.js'
import { listBalancerUnits, runsForCluster } from './units.js'

/**
 * Lists the cluster's systemd units that are running but would not start at the next boot. The
 * steps that start a unit also enable it.
 */
export const listDisabledUnits = (cluster: Cluster, facts: MachineFacts): string[] => {
  const machine = cluster.machines.find(({ name }) => name === facts.machine)
  if (!machine) return []

  const units: string[] = []
  if (nodes(cluster).includes(machine)) units.push('kubelet.service')
  if (machine.roles.includes('etcd') && !hasEtcdPod(machine)) units.push('etcd.service')
  units.push(...listBalancerUnits(cluster, machine).filter((unit) => runsForCluster(unit, facts)))

  return units.filter((unit) => facts.units[unit] === 'active' && facts.disabled?.includes(unit))
}

/** Unmasks and enables the cluster's disabled units on a machine, without restarting them. */
export const enableUnits = async (ctx: StepContext, machine: string): Promise<void> => {
  const units = listDisabledUnits(ctx.cluster, await ctx.facts(machine)).join(' ')
  if (!units) return

  const script = `systemctl unmask --quiet ${units} && systemctl enable --quiet ${units}`
  await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
  ctx.invalidateCache(machine)
}
