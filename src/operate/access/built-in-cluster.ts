// The built-in cluster is the lab that commands use when they are given no cluster file.

import { totalmem } from 'node:os'
import { measureCpuPower } from '../../base/cpu-power.js'
import { builtInCluster } from '../../config/init.js'
import { defaultClusterMemoryBytes, fitsDefaultCluster } from '../../config/lab-memory.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { problem } from '../../model/problem.js'
import { readApplied, readIntended } from '../state/applied.js'
import { getStateDir } from '../state/state.js'

/**
 * In the unit of `measureCpuPower`: cores of a reference CPU. One core is enough to run a drill
 * with the `fast` timing profile. With much less, leases expire while an API server restarts.
 */
const minCpuPowerForFastProfile = 0.7

/**
 * The lab with the name of the built-in cluster, as it was last applied. It may come from a file in
 * another directory, and must not lose what that file declares.
 */
const findExistingLab = async ({ name }: Cluster): Promise<Cluster | undefined> => {
  const state = getStateDir(name, 'lab')
  const record = (await readIntended(state)) ?? (await readApplied(state))
  return record?.goal ?? record?.cluster
}

/** Loads the built-in cluster, or its lab if that exists. */
export const resolveBuiltInCluster = async (): Promise<Cluster> => {
  const cluster = builtInCluster()
  return (await findExistingLab(cluster)) ?? cluster
}

/**
 * Loads the built-in cluster for `up`. A new lab is sized for the memory and CPUs of this computer,
 * and each adjustment is reported.
 */
export const fitBuiltInCluster = async (
  emit: Emit,
  measurePower: () => number = measureCpuPower,
): Promise<Cluster> => {
  const cluster = builtInCluster()
  const existingLab = await findExistingLab(cluster)
  if (existingLab) return existingLab

  if (!fitsDefaultCluster()) {
    const memoryMiB = Math.round(totalmem() / 2 ** 20)
    const text = `this computer has ${memoryMiB} MiB of memory: the built-in cluster has ${cluster.machines.length} machines here, each with every role. From ${defaultClusterMemoryBytes / 2 ** 30} GiB on it has seven`
    emit({ type: 'note', level: 'info', text })
  }

  const cpuPower = measurePower()
  if (cpuPower >= minCpuPowerForFastProfile) return cluster

  const data = { percent: Math.floor((100 * cpuPower) / minCpuPowerForFastProfile) }
  emit({ type: 'warned', problem: problem('computer-slow', data, { severity: 'warning' }) })
  return { ...cluster, timing: 'standard' }
}
