import { describeError } from '../base/reason.js'
import { type Resolve, resolveHere } from '../base/resolve.js'
import type { Cluster } from '../model/cluster.js'
import { type Finding, wrong } from './finding.js'
import { dnsNameFault } from './rules/names.js'
import { listed, machinePath } from './rules/rule.js'
import type { Wire } from './v1alpha1.js'

/** The address of a host name in a cluster file, or the reason why it has none. */
export type Found = { address: string } | { why: string }
export type KnownHosts = (cluster: string, host: string) => Found
export type FindHost = (cluster: string, host: string) => Promise<Found>

export const noHosts: KnownHosts = () => ({ why: 'it was not resolved' })

/**
 * A string that begins or ends like an IP address is a mistyped address, and is not looked up in
 * DNS.
 */
const isHostName = (text: string): boolean =>
  !/^\d+\.\d+\.\d+\.|(^|\.)\d+$/.test(text) && dnsNameFault(text.toLowerCase()) === undefined

export const findInDns = async (host: string, resolve: Resolve = resolveHere): Promise<Found> => {
  try {
    const addresses = await resolve(host)
    const [address] = addresses
    return address && addresses.length === 1
      ? { address }
      : { why: `it has the addresses ${listed(addresses)}` }
  } catch (error) {
    return { why: describeError(error) }
  }
}

/** The file with addresses in place of host names. */
export const withAddresses = (
  wire: Wire,
  resolvedHosts: KnownHosts,
): { wire: Wire; findings: Finding[] } => {
  const findings: Finding[] = []
  const machines = wire.spec.machines.map((machine, i) => {
    if (!isHostName(machine.address)) return machine

    const lookup = resolvedHosts(wire.metadata.name, machine.address)
    if ('address' in lookup) return { ...machine, address: lookup.address }

    findings.push(
      wrong('host-name-not-resolved', machinePath(i, 'address'), {
        name: machine.name,
        host: machine.address,
        why: lookup.why,
      }),
    )

    return machine
  })

  return { wire: { ...wire, spec: { ...wire.spec, machines } }, findings }
}

/** Adds the host names from the original file, before they were resolved. */
export const withHostNames = (cluster: Cluster, original: Wire): Cluster => ({
  ...cluster,
  machines: cluster.machines.map((machine, i) => {
    const hostName = original.spec.machines[i]?.address ?? machine.address
    return hostName === machine.address ? machine : { ...machine, hostName }
  }),
})

/**
 * Runs the synchronous `load`. If it needs host names, resolves them in parallel and runs it again.
 */
export const loadFindingHosts = async <Result>(
  load: (resolvedHosts: KnownHosts) => Result,
  find: FindHost,
): Promise<Result> => {
  const responses = new Map<string, Found>()
  for (;;) {
    const pendingQueries = new Map<string, [cluster: string, host: string]>()
    const result = load((cluster, host) => {
      const key = `${cluster} ${host}`
      if (!responses.has(key)) pendingQueries.set(key, [cluster, host])
      return responses.get(key) ?? noHosts(cluster, host)
    })

    if (pendingQueries.size === 0) return result

    await Promise.all(
      [...pendingQueries].map(async ([key, query]) => responses.set(key, await find(...query))),
    )
  }
}
