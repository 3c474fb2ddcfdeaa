import { sshPort } from '../../lab/await-ssh.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Machine } from '../../machine/machine.js'
import { isSilence } from '../../machine/ssh-errors.js'
import { sameMachine } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import type { Identified } from './identify.js'

/** Undefined if the machine has answered in any way, or is another one with the same name. */
const silenceOf = ({ cluster, files, off, unanswered }: Identified, machine: Machine): unknown => {
  const { name, address } = machine
  if (!cluster.machines.some((known) => sameMachine(known, machine))) return undefined
  if (isSilence(unanswered.get(name))) return unanswered.get(name)
  if (
    !off.includes(name) ||
    !files.some(({ machines }) => machines.some((known) => sameMachine(known, machine)))
  ) {
    return undefined
  }

  return problemError(
    'ssh-connection-failed',
    { address, user: 'root', port: sshPort, said: 'the machine is off' },
    { machine: name },
  )
}

/**
 * Returns a fleet for the checks and the plan before a change. Commands for a machine that was
 * silent or off at its identification fail at once, because each would wait for its own timeout.
 * Other ports are still dialed: etcd can serve while SSH does not. Do not use this fleet to decide
 * that a machine is gone.
 */
export const failingFast = (fleet: Fleet, identified: Identified): Fleet => ({
  ...fleet,
  machine: (name) => {
    const machine = fleet.machine(name)
    const error = silenceOf(identified, machine)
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
