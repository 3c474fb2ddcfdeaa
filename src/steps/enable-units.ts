import { type Cluster, hasEtcdPod, nodes } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import type { StepContext } from './context.js'
import { entryUnitsOf, runsForCluster } from './units.js'

/**
 * Units of the cluster that run now, but would not start at the next boot. The steps that start a
 * unit also enable it.
 */
export const disabledUnits = (cluster: Cluster, facts: MachineFacts): string[] => {
  const machine = cluster.machines.find(({ name }) => name === facts.machine)
  if (!machine) return []

  const own = [
    ...(nodes(cluster).includes(machine) ? ['kubelet.service'] : []),
    ...(machine.roles.includes('etcd') && !hasEtcdPod(machine) ? ['etcd.service'] : []),
    ...entryUnitsOf(cluster, machine).filter((unit) => runsForCluster(unit, facts)),
  ]

  return own.filter((unit) => facts.units[unit] === 'active' && facts.disabled?.includes(unit))
}

/** Restarts nothing. */
export const enableUnits = async (ctx: StepContext, machine: string): Promise<void> => {
  const units = disabledUnits(ctx.cluster, await ctx.facts(machine)).join(' ')
  if (!units) return

  await ctx.fleet
    .machine(machine)
    .sh(`systemctl unmask --quiet ${units} && systemctl enable --quiet ${units}`, {
      timeoutMs: 30_000,
    })

  ctx.forget(machine)
}
