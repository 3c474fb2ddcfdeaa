import { stat } from 'node:fs/promises'
import { fallBackTo } from '../../base/trace.js'
import { labPaths } from '../../lab/paths.js'
import type { Machine } from '../../machine/machine.js'
import type { MachineSpec } from '../../model/cluster.js'
import type { Target } from '../access/place.js'
import { findRunning } from '../access/target.js'
import type { CommandOptions } from '../options.js'
import { stateRoot } from '../state/state.js'

export interface MachineRow {
  name: string
  cluster: string
  /** `absent`: the machine is in the file, but was not created. */
  status: 'running' | 'stopped' | 'unreachable' | 'absent'
  roles: string[]
  zone?: string
  address: string
  /** A lab machine or an existing host. */
  where: 'lab' | 'host'
  /** Time since its start. Absent if it is not running. */
  ageMs?: number
}

type State = Pick<MachineRow, 'status' | 'ageMs'>

const inLab = async (target: Target, name: string): Promise<State> => {
  const paths = labPaths(stateRoot(), target.cluster.name).machine(name)
  const made = await stat(paths.dir).catch(fallBackTo(undefined))
  if (!made) return { status: 'absent' }
  if (!(await target.lab?.isRunning(name))) return { status: 'stopped' }

  // This file is written when the machine starts.
  const started = await stat(paths.pid).catch(fallBackTo(undefined))
  return { status: 'running', ...(started ? { ageMs: Date.now() - started.mtimeMs } : {}) }
}

const onHost = async (machine: Machine): Promise<State> => {
  const result = await machine
    .exec(['cat', '/proc/uptime'], { timeoutMs: 10_000 })
    .catch(fallBackTo(undefined))
  return result
    ? { status: 'running', ageMs: Number(result.stdout.split(' ')[0]) * 1000 }
    : { status: 'unreachable' }
}

/** Every machine in the file with its state. */
export const machines = async (
  file: string | undefined,
  { emit }: CommandOptions,
): Promise<MachineRow[]> => {
  const target = await findRunning(file, emit)

  const row = async (machine: MachineSpec): Promise<MachineRow> => ({
    name: machine.name,
    cluster: target.cluster.name,
    roles: [...machine.roles],
    ...(machine.zone === undefined ? {} : { zone: machine.zone }),
    address: machine.address,
    where: target.lab ? 'lab' : 'host',
    ...(target.lab
      ? await inLab(target, machine.name)
      : await onHost(target.fleet.machine(machine.name))),
  })

  try {
    return await Promise.all(target.cluster.machines.map(row))
  } finally {
    await target.fleet.close()
  }
}
