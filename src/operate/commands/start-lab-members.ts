import { existsSync } from 'node:fs'
import { powerOn } from '../../lab/power-on.js'
import { etcdMachines } from '../../model/cluster.js'
import type { Target } from '../access/place.js'
import type { CommandOptions } from '../options.js'

/**
 * Starts the etcd machines of a lab that are off but still have their disks. They may have the
 * newest data, or bring the quorum back. Returns whether there were any.
 */
export const startLabMembers = async (
  { cluster, lab }: Target,
  { emit, signal }: CommandOptions,
): Promise<boolean> => {
  if (!lab) return false

  const off: string[] = []
  for (const { name } of etcdMachines(cluster)) {
    if (existsSync(lab.paths.machine(name).written) && !(await lab.isRunning(name))) off.push(name)
  }
  if (off.length === 0) return false

  await lab.prepare(emit)
  for (const machine of off) {
    emit({
      type: 'note',
      level: 'info',
      text: 'is off, and is started because it may have the newest data',
      machine,
    })
  }

  await Promise.all(off.map((name) => powerOn(lab, name, signal)))
  return true
}
