import { ipv6MachineSubnets, ipv6Of, podSubnets } from '../../features/dual-stack/model.js'
import {
  balancers,
  type Cluster,
  hasVirtualIp,
  machineSubnets,
  nodes,
} from '../../model/cluster.js'
import { carries } from '../../observe/machine-facts.js'
import { firewallPortsOn } from '../../render/firewall-ports.js'
import { managerOn } from '../../steps/packaged-programs.js'
import { entryUnitsOf } from '../../steps/units.js'
import type { HostFacts } from '../facts.js'
import { type NeededPort, portsOn } from '../ports.js'
import { error, type Rule, warning } from '../rule.js'

const everywhere = ['0.0.0.0', '*', '[::]']

/** Two programs can use the same port on different addresses. */
const collides = (needed: NeededPort, address: string): boolean =>
  needed.address === undefined || everywhere.includes(address) || address === needed.address

export const ports: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  // The services of a load balancer are covered by other rules.
  const ours = entryUnitsOf(cluster, machine)
    .concat('haproxy', 'nginx')
    .map((unit) => unit.replace('.service', ''))

  const taken = portsOn(cluster, machine).flatMap((needed) => {
    const found = (needed.udp ? facts.udpListeners : facts.listeners)?.find(
      (one) => one.port === needed.port && collides(needed, one.address),
    )
    return found && !ours.includes(found.program)
      ? [{ ...needed, by: found.program || 'another program' }]
      : []
  })

  return taken.map(({ port, program, by }) => error(subject, 'port-in-use', { port, program, by }))
}

export const address: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  const isNeeded = hasVirtualIp(cluster) && balancers(cluster).includes(machine)
  const second = ipv6Of(machine)
  const absent = [
    ...(isNeeded && !carries(facts.addresses, machine.address) ? [machine.address] : []),
    ...(second && !carries(facts.ipv6Addresses ?? {}, second) ? [second] : []),
  ]

  return absent.map((address) => error(subject, 'address-on-no-interface', { address }))
}

/**
 * CoreDNS forwards requests to the name servers of the host, and apt must resolve the name of the
 * package server.
 */
export const nameServers: Rule = (subject) => {
  const { container, missingPrograms, nameServers: servers, unresolved } = subject.facts
  if (unresolved) {
    return [
      error(subject, 'name-not-resolved', {
        name: unresolved,
        programs: missingPrograms.join(', '),
      }),
    ]
  }

  if (container || servers.some((server) => server.answers)) return []

  return servers.length === 0
    ? [error(subject, 'name-server-missing')]
    : [
        warning(subject, 'name-server-silent', {
          servers: servers.map((server) => server.address).join(', '),
        }),
      ]
}

/** Subnets of the cluster that firewalld on a host may block. */
export const blockedSubnets = (cluster: Cluster, { trusted }: HostFacts): string[] =>
  trusted
    ? [...podSubnets(cluster), ...machineSubnets(cluster), ...ipv6MachineSubnets(cluster)].filter(
        (one) => !trusted.includes(one),
      )
    : []

/** firewalld does not allow other programs to change its rules. */
export const firewalld: Rule = (subject) => {
  const blocked = blockedSubnets(subject.cluster, subject.facts)
  if (blocked.length === 0) return []

  return [
    error(subject, 'firewalld-blocks-cluster', {
      sources: blocked.map((one) => `--add-source=${one}`).join(' '),
      subnets: blocked.join(' and '),
    }),
  ]
}

/**
 * The machines and pods of the cluster are trusted there, so only ports for other sources matter.
 */
export const firewalldPorts: Rule = (subject) => {
  const closed = subject.facts.trusted
    ? firewallPortsOn(subject.cluster, subject.machine).filter(({ from }) => from)
    : []
  const ports = closed.map(({ port, protocol = 'tcp' }) => `${port}/${protocol}`).join(', ')

  return ports ? [warning(subject, 'firewalld-ports-stay-closed', { ports })] : []
}

/**
 * Other programs than nft write their sets in a form that does no harm, and the host cannot tell
 * who wrote one. So this is a warning.
 */
export const nftSets: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  const { version = '0', typedSets = [] } = facts.nft ?? {}
  const sets = typedSets.filter((name) => !name.startsWith('kube-proxy/'))
  const isNewer = version.localeCompare('1.1.3', 'en', { numeric: true }) >= 0
  if (!isNewer || sets.length === 0 || !nodes(cluster).includes(machine)) return []

  return [warning(subject, 'nft-sets-crash-kube-proxy', { version, sets: sets.join(', ') })]
}

export const virtualIp: Rule = (subject) => {
  const { cluster, facts } = subject
  const found = [
    { address: cluster.endpoint.address, holder: facts.virtualIpHolder },
    { address: ipv6Of(cluster.endpoint), holder: facts.ipv6VirtualIpHolder },
  ]

  return found.flatMap(({ address, holder }) =>
    address && holder ? [error(subject, 'virtual-ip-in-use', { address, holder })] : [],
  )
}

export const coveringRoutes: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  const isAmbiguous =
    facts.coveringRoutes > 1 && managerOn(cluster, machine)?.packages.findsInterface
  return isAmbiguous
    ? [warning(subject, 'virtual-ip-in-several-subnets', { address: cluster.endpoint.address })]
    : []
}
