import { totalmem } from 'node:os'
import { processorPower } from '../../base/processor-power.js'
import { builtInCluster } from '../../config/init.js'
import { isRoomy, roomyBytes } from '../../config/roomy.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { problem } from '../../model/problem.js'
import { readApplied, readIntended } from '../state/applied.js'
import { stateOf } from '../state/state.js'

/**
 * One reference core carries the profile fast through a drill. With clearly less, a restarting API
 * server makes leases expire.
 */
const leastPowerForFast = 0.7

/**
 * The built-in cluster with the timing profile of its lab. Undefined if there is no such lab yet.
 */
const existing = async (cluster: Cluster): Promise<Cluster | undefined> => {
  const state = stateOf(cluster.name, 'lab')
  const known = (await readIntended(state)) ?? (await readApplied(state))
  return known && { ...cluster, timing: known.cluster.timing }
}

/** The cluster of commands without a file. */
export const loadBuiltIn = async (): Promise<Cluster> => {
  const cluster = builtInCluster()
  return (await existing(cluster)) ?? cluster
}

/**
 * The same for `up`, which fits a new lab to this computer and says how. `power` measures its CPUs.
 */
export const fitBuiltIn = async (
  emit: Emit,
  power: () => number = processorPower,
): Promise<Cluster> => {
  const cluster = builtInCluster()
  if (!isRoomy()) {
    const text = `this computer has ${Math.round(totalmem() / 2 ** 20)} MiB of memory: the built-in cluster has ${cluster.machines.length} machines here, each with every role. From ${roomyBytes / 2 ** 30} GiB on it has seven`
    emit({ type: 'note', level: 'info', text })
  }

  const known = await existing(cluster)
  if (known) return known

  const found = power()
  if (found >= leastPowerForFast) return cluster

  const data = { percent: Math.floor((100 * found) / leastPowerForFast) }
  emit({ type: 'warned', problem: problem('computer-slow', data, { severity: 'warning' }) })
  return { ...cluster, timing: 'standard' }
}
