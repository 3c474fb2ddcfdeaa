import type { MachineSpec } from './cluster.js'

/**
 * Gives each host a name of its own. While a machine is replaced, several hosts have its name. All
 * but the first get their address, too: `w-1@10.0.0.31`.
 */
export const distinctHosts = (hosts: readonly MachineSpec[]): MachineSpec[] =>
  hosts.map((host, i) =>
    hosts.findIndex(({ name }) => name === host.name) === i
      ? host
      : { ...host, name: `${host.name}@${host.address}` },
  )

/** The name of the machine and of its node. */
export const machineOfHost = (host: string): string => host.replace(/@.*/, '')
