import type { MachineSpec } from './cluster.js'

/**
 * Gives each host a unique name. While a machine is being replaced, several hosts share its name,
 * so all but the first get their address appended: `w-1@10.0.0.31`.
 */
export const withUniqueHostNames = (hosts: readonly MachineSpec[]): MachineSpec[] =>
  hosts.map((host, i) => {
    const isFirst = hosts.findIndex(({ name }) => name === host.name) === i
    return isFirst ? host : { ...host, name: `${host.name}@${host.address}` }
  })

/** Strips the address from a unique host name, which leaves the machine and node name. */
export const toMachineName = (host: string): string => host.replace(/@.*/, '')

/** The name of a host can differ from that of its Node in case and domain. An address stays whole. */
export const toShortHostName = (name: string): string =>
  /^[\d.]+$/.test(name) ? name : name.toLowerCase().replace(/\..*/, '')
