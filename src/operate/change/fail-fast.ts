import { sshPort } from '../../lab/await-ssh.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Machine } from '../../machine/machine.js'
import { isUnreachableError } from '../../machine/ssh-errors.js'
import { isSameMachine } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import type { IdentifiedCluster } from './identify.js'

/** Undefined if the machine responded in any way, or is a different machine with the same name. */
const findConnectionError = (
  { cluster, files: recordedSpecs, off: poweredOff, connectionErrors }: IdentifiedCluster,
  machine: Machine,
): unknown => {
  const { name, address } = machine
  if (!cluster.machines.some((other) => isSameMachine(other, machine))) return undefined

  const error = connectionErrors.get(name)
  if (isUnreachableError(error)) return error
  if (!poweredOff.includes(name)) return undefined

  const recordedMachines = recordedSpecs.flatMap(({ machines }) => machines)
  if (!recordedMachines.some((other) => isSameMachine(other, machine))) return undefined

  return problemError(
    'ssh-connection-failed',
    { address, user: 'root', port: sshPort, said: 'the machine is off' },
    { machine: name },
  )
}

/**
 * Returns a fleet for the checks and the plan before a change. Commands for a machine that was
 * unreachable or off when it was identified fail at once, because each would wait for its own
 * timeout. Other ports are still dialed: etcd can serve while SSH does not. Do not use this fleet
 * to decide that a machine is permanently lost.
 */
export const createFailFastFleet = (fleet: Fleet, identified: IdentifiedCluster): Fleet => ({
  ...fleet,
  machine: (name) => {
    const machine = fleet.machine(name)
    const error = findConnectionError(identified, machine)
    if (error === undefined) return machine

    const fail = (): Promise<never> => Promise.reject(error)
    return {
      name,
      address: machine.address,
      sh: fail,
      exec: fail,
      read: fail,
      write: fail,
      upload: fail,
      close: () => machine.close(),
    }
  },
})
