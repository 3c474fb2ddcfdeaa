import { randomUUID } from 'node:crypto'
import { rmdir } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { controlDirOf } from './control-dir.js'
import { dialHosts, dialThrough } from './dial.js'
import type { Fleet } from './fleet.js'
import { directHosts } from './login-environment.js'
import { SshMachine } from './ssh.js'
import type { SshTarget } from './ssh-target.js'

const destinationOf = ({
  address,
  hostName,
  ssh,
}: MachineSpec): Pick<SshTarget, 'address' | 'resolved' | 'nodeAddress'> => {
  if (ssh?.address !== undefined && ssh.address !== address) {
    return { address: ssh.address, nodeAddress: address }
  }

  return hostName === undefined || ssh?.address === address
    ? { address }
    : { address: hostName, resolved: address }
}

export const sshMachineOf = (
  machine: MachineSpec,
  rest: Omit<SshTarget, 'name' | 'address' | 'user' | 'port'>,
): SshMachine => {
  const identityFile = rest.identityFile ?? machine.ssh?.identityFile
  const knownHostsFile = rest.knownHostsFile ?? machine.ssh?.knownHostsFile
  return new SshMachine({
    name: machine.name,
    ...destinationOf(machine),
    ...(machine.ssh?.user === undefined ? {} : { user: machine.ssh.user }),
    ...(machine.ssh?.port === undefined ? {} : { port: machine.ssh.port }),
    ...(machine.ssh?.jump === undefined ? {} : { jump: machine.ssh.jump }),
    ...rest,
    ...(identityFile ? { identityFile } : {}),
    ...(knownHostsFile ? { knownHostsFile } : {}),
  })
}

/** Finds a machine by name. Throws unknown-machine with the existing names. */
export const pick = <M extends { name: string }>(machines: readonly M[], name: string): M => {
  const found = machines.find((machine) => machine.name === name)
  if (!found) {
    throw problemError('unknown-machine', {
      machine: name,
      names: machines.map((machine) => machine.name).join(', '),
    })
  }

  return found
}

/** Existing hosts, with the settings in ssh_config. */
export const sshFleet = (cluster: Cluster): Fleet => {
  const controlDir = controlDirOf(cluster.name)
  let check = (): void => {}

  // Another command for the same cluster can run on this computer, and each closes its connections
  // at its end.
  const own = { controlDir, connection: randomUUID(), check: () => check() }
  const machines = cluster.machines.map((machine) =>
    sshMachineOf(machine, { ...own, direct: directHosts(cluster, machine.address) }),
  )
  let isThroughSsh = false
  const dial = dialHosts(machines, () => {
    isThroughSsh = true
  })

  return {
    isLab: false,
    machine: (name) => pick(machines, name),
    dial: async (host, port, options) => {
      check()
      return await dial(host, port, options)
    },
    dialsThroughSsh: () => isThroughSsh,
    dialFrom: (name, ...to) => dialThrough([pick(machines, name)], ...to),
    guard: (desired) => {
      check = desired
    },
    isBehindProxy: async () => (await machines[0]?.login())?.isBehindProxy === true,
    close: async () => {
      await Promise.all(machines.map((machine) => machine.close()))
      // The directory stays while another quorate process has connections in it.
      await rmdir(controlDir).catch(fallBackTo(undefined))
    },
  }
}
