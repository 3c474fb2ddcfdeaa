// A machine's `address` in the cluster file may be a host name. This file resolves such names to IP
// addresses while the file is loaded.

import { describeError } from '../base/describe-error.js'
import { joinNames } from '../base/join-names.js'
import { type Resolve, resolveLocally } from '../base/resolve.js'
import type { Cluster } from '../model/cluster.js'
import { errorAt, type Finding } from './finding.js'
import { explainInvalidDnsName } from './rules/names.js'
import { machinePath } from './rules/rule.js'
import type { Wire } from './v1alpha1.js'

/** The address of a host name in a cluster file, or the reason why it has none. */
export type HostLookupResult = { address: string } | { why: string }
/** Returns the result of an earlier lookup, for the synchronous loader. */
export type ResolvedHosts = (cluster: string, host: string) => HostLookupResult
/** Performs a lookup. `cluster` is the cluster name. */
export type FindHost = (cluster: string, host: string) => Promise<HostLookupResult>

export const noHosts: ResolvedHosts = () => ({ why: 'it was not resolved' })

/**
 * A string that begins or ends like an IP address is a mistyped address, and is not looked up in
 * DNS.
 */
const isHostName = (text: string): boolean =>
  !/^\d+\.\d+\.\d+\.|(^|\.)\d+$/.test(text) &&
  explainInvalidDnsName(text.toLowerCase()) === undefined

export const findInDns = async (
  host: string,
  resolve: Resolve = resolveLocally,
): Promise<HostLookupResult> => {
  try {
    const addresses = await resolve(host)
    const [address] = addresses
    return address && addresses.length === 1
      ? { address }
      : { why: `it has the addresses ${joinNames(addresses)}` }
  } catch (error) {
    return { why: describeError(error) }
  }
}

/** The file with addresses in place of host names. */
export const withAddresses = (
  wire: Wire,
  resolvedHosts: ResolvedHosts,
): { wire: Wire; findings: Finding[] } => {
  const findings: Finding[] = []
  const machines = wire.spec.machines.map((machine, i) => {
    if (!isHostName(machine.address)) return machine

    const lookup = resolvedHosts(wire.metadata.name, machine.address)
    if ('address' in lookup) return { ...machine, address: lookup.address }

    findings.push(
      errorAt('host-name-not-resolved', machinePath(i, 'address'), {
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
export const loadResolvingHosts = async <Result>(
  load: (resolvedHosts: ResolvedHosts) => Result,
  find: FindHost,
): Promise<Result> => {
  const responses = new Map<string, HostLookupResult>()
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
