/**
 * Further machines of a cluster, from what is known of it. Every address comes from its API, its
 * etcd or its configuration.
 */

import { isIPv4 } from 'node:net'
import { groupBy } from '../base/group-by.js'
import { hostAndPort } from '../client/kubeconfig.js'
import { instanceOn, proxyOn } from '../doctor/live/balancers.js'
import {
  addressesOf,
  apiServersOf,
  controlPlaneKeys,
  isControlPlaneNode,
  isLoopback,
  type Known,
  nodeAddressOf,
  onlyServerAt,
  staticPodsOf,
} from '../doctor/live/topology.js'
import { pacemakerPeersOf } from '../doctor/pacemaker/hosts.js'
import { nodeLocalAddress, type Role, roles } from '../model/cluster.js'
import { type DiscoveredObject, hasAddress, programOf } from '../model/survey.js'

export interface Lead {
  address: string
  /** Its node first. */
  names: string[]
  /** Empty if only a configuration names it, which may be outdated. */
  roles: Role[]
}

/** A control plane whose taint was removed is also a worker. */
export const rolesOfNode = (discovery: Known, node: DiscoveredObject): Role[] => {
  const {
    metadata: { name },
    spec,
  } = node
  const has = (program: 'kube-apiserver' | 'etcd'): boolean =>
    staticPodsOf(discovery, program).some((pod) => pod.spec.nodeName === name)

  const isControlPlane = has('kube-apiserver') || isControlPlaneNode(node)
  const isTainted = (spec?.taints ?? []).some(({ key }: { key: string }) =>
    controlPlaneKeys.includes(key),
  )

  return roles.filter(
    (role) =>
      ({ 'control-plane': isControlPlane, etcd: has('etcd'), worker: !isTainted, balancer: false })[
        role
      ],
  )
}

const at = (discovery: Known, url: string | undefined, found: Role[] = []): Lead[] => {
  const host = hostAndPort(url)?.host
  return host
    ? addressesOf(discovery, host).map((address) => ({
        address,
        names: isIPv4(host) ? [] : [host],
        roles: found,
      }))
    : []
}

const ofEtcd = (discovery: Known): Lead[] => {
  const members = discovery.etcd?.find((one) => one.members)?.members
  if (members) {
    return members.flatMap(({ clientUrls, peerUrls }) =>
      at(
        discovery,
        clientUrls.find((url) => !isLoopback(hostAndPort(url)?.host ?? '')) ?? peerUrls[0],
        ['etcd'],
      ),
    )
  }

  const lists = discovery.hosts.map(
    (host) =>
      programOf(host, 'kube-apiserver')?.flags['etcd-servers'] ??
      programOf(host, 'etcd')?.flags['initial-cluster'],
  )

  return lists
    .flatMap((list) => list?.split(',') ?? [])
    .flatMap((url) => at(discovery, url.replace(/^.*=/, '')))
}

const ofBalancers = (discovery: Known): Lead[] => {
  const known = apiServersOf(discovery).map(({ address }) => address)
  return discovery.hosts.flatMap((host) => {
    const servers = (proxyOn(discovery, host)?.servers ?? []).flatMap(({ address }) =>
      at(discovery, address),
    )
    const isOurs = known.length === 0 || servers.some(({ address }) => known.includes(address))

    // Corosync can have a network of its own, so a node that was read under its name is not looked
    // for there.
    const members = pacemakerPeersOf(discovery, host).filter(
      ({ name }) => !discovery.hosts.some(({ live }) => live?.hostname === name),
    )
    const peers = [
      ...(instanceOn(discovery, host)?.peers ?? []),
      ...members.map(({ address }) => address),
    ]

    return [
      ...(isOurs ? servers : []),
      ...peers.flatMap((peer) => at(discovery, peer, ['balancer'])),
    ]
  })
}

/** One for each address that belongs to no host of the survey. */
export const leadsOf = (discovery: Known): Lead[] => {
  const { api, hosts, endpoint } = discovery
  const ofNodes = (api?.nodes ?? []).flatMap((node) => {
    const address = nodeAddressOf(node)
    const isRead = hosts.some(({ name }) => name === node.metadata.name)
    return address && !isRead
      ? [{ address, names: [node.metadata.name], roles: rolesOfNode(discovery, node) }]
      : []
  })

  const ofService = (api?.apiServers ?? [])
    .flatMap((server) => at(discovery, server))
    .filter(({ address }) => ![endpoint?.address, nodeLocalAddress].includes(address))
  const all = [...ofNodes, ...ofEtcd(discovery), ...ofBalancers(discovery), ...ofService]
  const open = all.filter(
    ({ address }) =>
      isIPv4(address) && !isLoopback(address) && !hosts.some((host) => hasAddress(host, address)),
  )

  return [...groupBy(open, ({ address }) => address)].map(([address, same]) => ({
    address,
    names: [...new Set(same.flatMap(({ names }) => names))],
    roles: roles.filter((role) => same.some((one) => one.roles.includes(role))),
  }))
}

/**
 * The machine that has the address of the endpoint, if it is not known yet. Its own address is the
 * one that has the same hardware address in the neighbour table of a host. known_hosts more often
 * has that one than a virtual IP, so it comes first.
 */
export const holderOf = (discovery: Known): Lead[] => {
  const { endpoint, hosts } = discovery
  const address = endpoint?.address
  if (
    !endpoint ||
    !address ||
    isLoopback(address) ||
    onlyServerAt(discovery, endpoint) ||
    hosts.some((host) => hasAddress(host, address))
  ) {
    return []
  }

  const twins = hosts.flatMap(({ live }) => {
    const { [address]: hardware, ...others } = live?.neighbours ?? {}
    const same = Object.keys(others).filter((key) => others[key] === hardware)
    // A router that answers for other networks has many addresses.
    return same.length === 1 ? same : []
  })

  const names = [...new Set([address, endpoint.host])]
  return [...new Set([...twins, address])].map((one) => ({ address: one, names, roles: [] }))
}
