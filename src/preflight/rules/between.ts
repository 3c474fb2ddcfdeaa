import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import type { HostFacts } from '../facts.js'
import type { Connection } from '../ports.js'
import { blockedSubnets } from './network.js'

/** A failed connection with the reason from guest/preflight/connections.pl. */
export interface Failure extends Connection {
  reason: string
}

export interface Hosts {
  cluster: Cluster
  facts: ReadonlyMap<string, HostFacts>
  failures: readonly Failure[]
}

/** A rule that compares several hosts. */
export type CommonRule = (hosts: Hosts) => Problem[]

/** The same limit as in the check of a running cluster (check/machines.ts). */
const largestSkewMs = 500

/**
 * Certificates are valid from some minutes before their creation, according to the clock of this
 * computer.
 */
const largestOwnSkewMs = 60_000

/** Compares each clock with the median of all clocks, including this computer. */
export const clocks: CommonRule = ({ facts }) => {
  const known = [...facts].map(([name, { clock }]) => ({ name, ...clock }))
  const middles = [...known.map((one) => (one.leastMs + one.mostMs) / 2), 0].sort((a, b) => a - b)
  const [low = 0, high = 0] = [
    middles[Math.ceil(middles.length / 2) - 1],
    middles[Math.floor(middles.length / 2)],
  ]
  const medianMs = Math.abs(low) < Math.abs(high) ? low : high
  const own =
    Math.abs(medianMs) < largestOwnSkewMs ? [] : [{ name: 'this computer', leastMs: 0, mostMs: 0 }]

  return [...own, ...known].flatMap(({ name, leastMs, mostMs }) => {
    // Uses the smallest possible difference. A slow response allows only a rough estimate.
    const offMs = leastMs > medianMs ? leastMs - medianMs : Math.min(0, mostMs - medianMs)
    if (Math.abs(offMs) < largestSkewMs) return []

    const off = `${(Math.abs(offMs) / 1000).toFixed(1)} s ${offMs > 0 ? 'ahead' : 'behind'}`
    return [problem('host-clock-wrong', { off }, { machine: name })]
  })
}

/** Containers on the same computer have the same boot ID. */
export const identity: CommonRule = ({ facts }) => {
  const seen = new Map<string, string>()
  return [...facts].flatMap(([name, { bootId, container }]) => {
    const other = seen.get(bootId)
    seen.set(bootId, name)
    return other && !container ? [problem('same-host-twice', { other }, { machine: name })] : []
  })
}

const interfaceOf = ({ addresses }: HostFacts, { address }: MachineSpec): string | undefined =>
  Object.entries(addresses).find(([, list]) =>
    list.some((one) => one.startsWith(`${address}/`)),
  )?.[0]

/**
 * Within a network segment, packets that are larger than the receiver's MTU are lost without an
 * error.
 */
export const packetSizes: CommonRule = ({ cluster, facts }) => {
  const sizes = cluster.machines.flatMap((machine) => {
    const one = facts.get(machine.name)
    const name = one && interfaceOf(one, machine)
    const mtu = name && one.mtu[name]
    return name && mtu ? [{ machine: machine.name, name, mtu }] : []
  })

  const most = Math.max(...sizes.map((size) => size.mtu))
  return sizes
    .filter((size) => size.mtu < most)
    .map(({ machine, name, mtu }) =>
      problem('packet-size-differs', { name, mtu, most }, { machine, severity: 'warning' }),
    )
}

const listed = (values: readonly (string | number)[]): string => [...new Set(values)].join(', ')

/**
 * Returns one problem for each host that others cannot reach. Ignores packets that a firewall on
 * the host itself drops, because quorate adds rules to it during the installation
 * (guest/services/firewall.sh), or has a problem of its own (firewalld).
 */
export const reach: CommonRule = ({ cluster, facts, failures }) => {
  const targets = new Map<string, Failure[]>()
  for (const failure of failures) {
    targets.set(failure.to, [...(targets.get(failure.to) ?? []), failure])
  }

  return [...targets].flatMap(([machine, failed]) => {
    const stalled = failed.filter((one) => one.reason === 'stalled')
    const blocked = failed.filter((one) => one.reason !== 'stalled')
    const host = facts.get(machine)
    const opens =
      host !== undefined && (host.filters.length > 0 || blockedSubnets(cluster, host).length > 0)

    const from = (some: readonly Failure[]): string => listed(some.map((one) => one.from))
    return [
      ...(stalled.length > 0
        ? [problem('large-packets-lost', { from: from(stalled) }, { machine })]
        : []),
      ...(blocked.length > 0 && !opens
        ? [
            problem(
              'host-port-blocked',
              { from: from(blocked), ports: listed(blocked.map((one) => one.port)) },
              { machine },
            ),
          ]
        : []),
    ]
  })
}
