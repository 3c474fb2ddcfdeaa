// Preflight rules that compare the hosts with each other: clocks, identity, MTU and connectivity.

import { groupBy } from '../../base/group-by.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import type { HostFacts } from '../facts.js'
import type { Connection } from '../ports.js'
import { findBlockedSubnets } from './network.js'

/** A failed connection with the reason from guest/preflight/connections.pl. */
export interface FailedConnection extends Connection {
  reason: string
}

export interface Hosts {
  cluster: Cluster
  facts: ReadonlyMap<string, HostFacts>
  failures: readonly FailedConnection[]
  /** Set if test packets have found a limit. */
  largestPacket?: number | undefined
}

/** A rule that compares several hosts. */
export type CrossHostRule = (hosts: Hosts) => Problem[]

/** The same limit as in the check of a running cluster (check/machines.ts). */
const maxSkewMs = 500

/**
 * This computer issues the certificates, backdated by only some minutes, so its clock must be close
 * to those of the hosts too.
 */
const maxLocalSkewMs = 60_000

/** Compares each clock with the median of all clocks, including this computer. */
export const clocks: CrossHostRule = ({ facts }) => {
  const hostClocks = [...facts].map(([name, { clock }]) => ({ name, ...clock }))
  const midpoints = [...hostClocks.map((clock) => (clock.leastMs + clock.mostMs) / 2), 0].sort(
    (a, b) => a - b,
  )

  // Offsets are relative to this computer. Of two middle values, take the one closer to it.
  const low = midpoints[Math.ceil(midpoints.length / 2) - 1] ?? 0
  const high = midpoints[Math.floor(midpoints.length / 2)] ?? 0
  const medianMs = Math.abs(low) < Math.abs(high) ? low : high
  const localClock =
    Math.abs(medianMs) < maxLocalSkewMs ? [] : [{ name: 'this computer', leastMs: 0, mostMs: 0 }]

  return [...localClock, ...hostClocks].flatMap(({ name, leastMs, mostMs }) => {
    // Uses the smallest possible difference. A slow response allows only a rough estimate.
    const skewMs = leastMs > medianMs ? leastMs - medianMs : Math.min(0, mostMs - medianMs)
    if (Math.abs(skewMs) < maxSkewMs) return []

    const skew = `${(Math.abs(skewMs) / 1000).toFixed(1)} s ${skewMs > 0 ? 'ahead' : 'behind'}`
    return [problem('host-clock-wrong', { off: skew }, { machine: name })]
  })
}

/**
 * Detects two machines in the file that are the same host, by boot ID. Containers are exempt,
 * because those on one computer share it.
 */
export const identity: CrossHostRule = ({ facts }) => {
  const hostByBootId = new Map<string, string>()
  return [...facts].flatMap(([name, { bootId, container }]) => {
    const other = hostByBootId.get(bootId)
    hostByBootId.set(bootId, name)
    return other && !container ? [problem('same-host-twice', { other }, { machine: name })] : []
  })
}

const findInterface = ({ addresses }: HostFacts, { address }: MachineSpec): string | undefined =>
  Object.entries(addresses).find(([, list]) =>
    list.some((cidr) => cidr.startsWith(`${address}/`)),
  )?.[0]

/**
 * Warns of differing MTUs. Within a network segment, packets that are larger than the receiver's
 * MTU are lost without an error. With spec.network.mtu, the user has already allowed for that.
 */
export const packetSizes: CrossHostRule = ({ cluster, facts }) => {
  if (cluster.network.mtu !== undefined) return []

  const sizes = cluster.machines.flatMap((machine) => {
    const hostFacts = facts.get(machine.name)
    const name = hostFacts && findInterface(hostFacts, machine)
    const mtu = name && hostFacts.mtu[name]
    return name && mtu ? [{ machine: machine.name, name, mtu }] : []
  })

  const largestMtu = Math.max(...sizes.map((size) => size.mtu))
  return sizes
    .filter((size) => size.mtu < largestMtu)
    .map(({ machine, name, mtu }) =>
      problem(
        'packet-size-differs',
        { name, mtu, most: largestMtu },
        { machine, severity: 'warning' },
      ),
    )
}

const joinUnique = (values: readonly (string | number)[]): string => [...new Set(values)].join(', ')

const reportStalls = (machine: string, from: string, largestPacket?: number): Problem => {
  const stalls = problem('large-packets-lost', { from }, { machine })
  if (largestPacket === undefined) return stalls

  const hint = `set the MTU of the network interface to ${largestPacket} on all hosts. spec.network.mtu applies only to pods`
  return { ...stalls, diagnosis: { causes: [], hint } }
}

/** Whether packets may be lost in the host's own firewall. */
export const hasOwnFirewall = (cluster: Cluster, host: HostFacts | undefined): boolean =>
  host !== undefined && (host.filters.length > 0 || findBlockedSubnets(cluster, host).length > 0)

/** If a process has the port on another address, the test cannot listen, and the host refuses. */
const isPortTaken = ({ port, reason }: FailedConnection, host: HostFacts | undefined): boolean =>
  reason === 'refused' && (host?.listeners ?? []).some((listener) => listener.port === port)

/**
 * Returns one problem for each host that others cannot reach. Ignores packets that a firewall on
 * the host itself drops, because quorate adds rules to it during the installation
 * (guest/services/firewall.sh), or reports it separately (firewalld).
 */
export const reachability: CrossHostRule = ({ cluster, facts, failures, largestPacket }) => {
  const targets = groupBy(failures, ({ to }) => to)

  const problems: Problem[] = []
  for (const [machine, hostFailures] of targets) {
    const stalled = hostFailures.filter(({ reason }) => reason === 'stalled')
    if (stalled.length > 0) {
      const from = joinUnique(stalled.map((failure) => failure.from))
      problems.push(reportStalls(machine, from, largestPacket))
    }

    const blocked = hostFailures.filter(
      (failure) => failure.reason !== 'stalled' && !isPortTaken(failure, facts.get(machine)),
    )
    if (blocked.length > 0 && !hasOwnFirewall(cluster, facts.get(machine))) {
      const from = joinUnique(blocked.map((failure) => failure.from))
      const ports = joinUnique(blocked.map((failure) => failure.port))
      problems.push(problem('host-port-blocked', { from, ports }, { machine }))
    }
  }

  return problems
}
