// Preflight rules for a new host's network: ports, addresses, DNS, firewall and the virtual IP.

import { isOlderVersion } from '../../base/version.js'
import { getIpv6Address, ipv6MachineSubnets, podSubnets } from '../../features/dual-stack/model.js'
import { hasVxlanDevice } from '../../features/pod-network/render.js'
import {
  balancers,
  type Cluster,
  hasVirtualIp,
  machineSubnets,
  nodes,
} from '../../model/cluster.js'
import { hasInterfaceAddress } from '../../observe/machine-facts.js'
import { listUserFirewallPorts } from '../../render/firewall-ports.js'
import { findMachineVipManager } from '../../steps/packaged-binaries.js'
import { listBalancerUnits } from '../../steps/units.js'
import type { HostFacts } from '../facts.js'
import { listRequiredPorts, type NeededPort } from '../ports.js'
import { error, type Rule, warning } from '../rule.js'

const wildcardAddresses = ['0.0.0.0', '*', '[::]']

/** Two processes can use the same port on different addresses. */
const collides = (requiredPort: NeededPort, address: string): boolean =>
  requiredPort.address === undefined ||
  wildcardAddresses.includes(address) ||
  address === requiredPort.address

export const ports: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  // The services of a load balancer are covered by other rules.
  const balancerProcesses = listBalancerUnits(cluster, machine)
    .concat('haproxy', 'nginx')
    .map((unit) => unit.replace('.service', ''))

  const conflicts = listRequiredPorts(cluster, machine).flatMap((requiredPort) => {
    const listener = (requiredPort.udp ? facts.udpListeners : facts.listeners)?.find(
      (candidate) =>
        candidate.port === requiredPort.port && collides(requiredPort, candidate.address),
    )
    return listener && !balancerProcesses.includes(listener.program)
      ? [{ ...requiredPort, by: listener.program || 'another process' }]
      : []
  })

  return conflicts.map(({ port, program, by }) =>
    error(subject, 'port-in-use', { port, program, by }),
  )
}

/**
 * The IPv4 address of a balancer or of a node with VXLAN, and any machine's IPv6 address, must be
 * on one of its interfaces.
 */
export const address: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  const isBalancer = hasVirtualIp(cluster) && balancers(cluster).includes(machine)
  const isNeeded = isBalancer || hasVxlanDevice(cluster, machine)
  const ipv6Address = getIpv6Address(machine)
  const missingAddresses = [
    ...(isNeeded && !hasInterfaceAddress(facts.addresses, machine.address)
      ? [machine.address]
      : []),
    ...(ipv6Address && !hasInterfaceAddress(facts.ipv6Addresses ?? {}, ipv6Address)
      ? [ipv6Address]
      : []),
  ]

  return missingAddresses.map((address) => error(subject, 'address-on-no-interface', { address }))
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
export const findBlockedSubnets = (cluster: Cluster, { trusted }: HostFacts): string[] =>
  trusted
    ? [...podSubnets(cluster), ...machineSubnets(cluster), ...ipv6MachineSubnets(cluster)].filter(
        (subnet) => !trusted.includes(subnet),
      )
    : []

/**
 * firewalld does not allow other tools to change its rules, so the user must allow the cluster's
 * subnets.
 */
export const firewalld: Rule = (subject) => {
  const blocked = findBlockedSubnets(subject.cluster, subject.facts)
  if (blocked.length === 0) return []

  return [
    error(subject, 'firewalld-blocks-cluster', {
      sources: blocked.map((subnet) => `--add-source=${subnet}`).join(' '),
      subnets: blocked.join(' and '),
    }),
  ]
}

/**
 * firewalld trusts the cluster's machines and pods, so only ports for other sources matter.
 */
export const firewalldPorts: Rule = (subject) => {
  const closedPorts = subject.facts.trusted
    ? listUserFirewallPorts(subject.cluster, subject.machine).filter(({ from }) => from)
    : []
  const ports = closedPorts.map(({ port, protocol = 'tcp' }) => `${port}/${protocol}`).join(', ')

  return ports ? [warning(subject, 'firewalld-ports-stay-closed', { ports })] : []
}

/**
 * Sets written by nft 1.1.3 or later can crash kube-proxy. Only a warning: other tools write their
 * sets in a harmless form, and the host cannot tell which tool wrote a set.
 */
export const nftSets: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  const { version = '0', typedSets = [] } = facts.nft ?? {}
  const sets = typedSets.filter((name) => !name.startsWith('kube-proxy/'))
  const isHarmless = isOlderVersion(version, '1.1.3')
  if (isHarmless || sets.length === 0 || !nodes(cluster).includes(machine)) return []

  return [warning(subject, 'nft-sets-crash-kube-proxy', { version, sets: sets.join(', ') })]
}

export const virtualIp: Rule = (subject) => {
  const { cluster, facts } = subject
  const virtualIps = [
    { address: cluster.endpoint.address, holder: facts.virtualIpHolder },
    { address: getIpv6Address(cluster.endpoint), holder: facts.ipv6VirtualIpHolder },
  ]

  return virtualIps.flatMap(({ address, holder }) =>
    address && holder ? [error(subject, 'virtual-ip-in-use', { address, holder })] : [],
  )
}

/**
 * Warns if the virtual IP's interface is chosen by subnet, and several of the host's subnets
 * contain it.
 */
export const coveringRoutes: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  const isAmbiguous =
    facts.coveringRoutes > 1 && findMachineVipManager(cluster, machine)?.packages.findsInterface
  return isAmbiguous
    ? [warning(subject, 'virtual-ip-in-several-subnets', { address: cluster.endpoint.address })]
    : []
}
