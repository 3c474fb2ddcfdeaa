import { describeError } from '../base/reason.js'
import { type Resolve, resolveHere } from '../base/resolve.js'
import type { Cluster } from '../model/cluster.js'
import { type Finding, wrong } from './finding.js'
import { dnsNameFault } from './rules/names.js'
import { listed, machinePath } from './rules/rule.js'
import type { Wire } from './v1alpha1.js'

/** The address of a host that a cluster file has by name, or why it has none. */
export type Found = { address: string } | { why: string }
export type KnownHosts = (cluster: string, host: string) => Found
export type FindHost = (cluster: string, host: string) => Promise<Found>

export const noHosts: KnownHosts = () => ({ why: 'it was not resolved' })

/**
 * A text that begins or ends like an address is a mistyped address, and no name server is asked for
 * it.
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
  known: KnownHosts,
): { wire: Wire; findings: Finding[] } => {
  const findings: Finding[] = []
  const machines = wire.spec.machines.map((machine, i) => {
    if (!isHostName(machine.address)) return machine

    const found = known(wire.metadata.name, machine.address)
    if ('address' in found) return { ...machine, address: found.address }

    findings.push(
      wrong('host-name-not-resolved', machinePath(i, 'address'), {
        name: machine.name,
        host: machine.address,
        why: found.why,
      }),
    )

    return machine
  })

  return { wire: { ...wire, spec: { ...wire.spec, machines } }, findings }
}

/** Adds the host names of the file as it was `written`. */
export const withHostNames = (cluster: Cluster, written: Wire): Cluster => ({
  ...cluster,
  machines: cluster.machines.map((machine, i) => {
    const hostName = written.spec.machines[i]?.address ?? machine.address
    return hostName === machine.address ? machine : { ...machine, hostName }
  }),
})

/**
 * Runs `load`, which cannot wait. If it asks for host names, finds them all at once and runs it
 * again.
 */
export const loadFindingHosts = async <Result>(
  load: (known: KnownHosts) => Result,
  find: FindHost,
): Promise<Result> => {
  const responses = new Map<string, Found>()
  for (;;) {
    const asked = new Map<string, [cluster: string, host: string]>()
    const result = load((cluster, host) => {
      const key = `${cluster} ${host}`
      if (!responses.has(key)) asked.set(key, [cluster, host])
      return responses.get(key) ?? noHosts(cluster, host)
    })

    if (asked.size === 0) return result

    await Promise.all(
      [...asked].map(async ([key, question]) => responses.set(key, await find(...question))),
    )
  }
}
