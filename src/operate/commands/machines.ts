import type { MachineSpec } from '../../model/cluster.js'
import { findRunningTarget } from '../access/find-target.js'
import type { CommandOptions } from '../options.js'
import type { MachineState } from '../provider/provider.js'

export interface MachineRow extends MachineState {
  name: string
  cluster: string
  roles: string[]
  zone?: string
  address: string
  /** A lab machine or an existing host. */
  where: 'lab' | 'host'
}

/** Lists the machines in the cluster file with their current state. */
export const machines = async (
  file: string | undefined,
  { emit }: CommandOptions,
): Promise<MachineRow[]> => {
  const target = await findRunningTarget(file, emit)

  const readMachineRow = async (machine: MachineSpec): Promise<MachineRow> => ({
    name: machine.name,
    cluster: target.cluster.name,
    roles: [...machine.roles],
    ...(machine.zone === undefined ? {} : { zone: machine.zone }),
    address: machine.address,
    where: target.provider.isLocal ? 'lab' : 'host',
    ...(await target.provider.getMachineState(machine.name)),
  })

  try {
    return await Promise.all(target.cluster.machines.map(readMachineRow))
  } finally {
    await target.fleet.close()
  }
}
