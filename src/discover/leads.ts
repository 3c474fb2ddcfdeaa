/** Further machines of a cluster, from what is known of it. Every address comes from its API, its etcd or its configuration. */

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
import { hasAddress, programOf, type SurveyedObject } from '../model/survey.js'

export interface Lead {
  address: string
  /** Its node first. */
  names: string[]
  /** Empty if only a configuration names it, which may be outdated. */
  roles: Role[]
}

/** A control plane whose taint was removed is also a worker. */
export const rolesOfNode = (survey: Known, node: SurveyedObject): Role[] => {
  const {
    metadata: { name },
    spec,
  } = node
  const has = (program: 'kube-apiserver' | 'etcd'): boolean => staticPodsOf(survey, program).some((pod) => pod.spec.nodeName === name)
  const isControlPlane = has('kube-apiserver') || isControlPlaneNode(node)
  const isTainted = (spec?.taints ?? []).some(({ key }: { key: string }) => controlPlaneKeys.includes(key))
  return roles.filter((role) => ({ 'control-plane': isControlPlane, etcd: has('etcd'), worker: !isTainted, balancer: false })[role])
}

const at = (survey: Known, url: string | undefined, found: Role[] = []): Lead[] => {
  const host = hostAndPort(url)?.host
  return host ? addressesOf(survey, host).map((address) => ({ address, names: isIPv4(host) ? [] : [host], roles: found })) : []
}

const ofEtcd = (survey: Known): Lead[] => {
  const members = survey.etcd?.find((one) => one.members)?.members
  if (members)
    return members.flatMap(({ clientUrls, peerUrls }) =>
      at(survey, clientUrls.find((url) => !isLoopback(hostAndPort(url)?.host ?? '')) ?? peerUrls[0], ['etcd']),
    )
  const lists = survey.hosts.map(
    (host) => programOf(host, 'kube-apiserver')?.flags['etcd-servers'] ?? programOf(host, 'etcd')?.flags['initial-cluster'],
  )
  return lists.flatMap((list) => list?.split(',') ?? []).flatMap((url) => at(survey, url.replace(/^.*=/, '')))
}

const ofBalancers = (survey: Known): Lead[] => {
  const known = apiServersOf(survey).map(({ address }) => address)
  return survey.hosts.flatMap((host) => {
    const servers = (proxyOn(survey, host)?.servers ?? []).flatMap(({ address }) => at(survey, address))
    const isOurs = known.length === 0 || servers.some(({ address }) => known.includes(address))
    // Corosync can have a network of its own, so a node that was read under its name is not looked for there.
    const members = pacemakerPeersOf(survey, host).filter(({ name }) => !survey.hosts.some(({ live }) => live?.hostname === name))
    const peers = [...(instanceOn(survey, host)?.peers ?? []), ...members.map(({ address }) => address)]
    return [...(isOurs ? servers : []), ...peers.flatMap((peer) => at(survey, peer, ['balancer']))]
  })
}

/** One for each address that belongs to no host of the survey. */
export const leadsOf = (survey: Known): Lead[] => {
  const { api, hosts, endpoint } = survey
  const ofNodes = (api?.nodes ?? []).flatMap((node) => {
    const address = nodeAddressOf(node)
    const isRead = hosts.some(({ name }) => name === node.metadata.name)
    return address && !isRead ? [{ address, names: [node.metadata.name], roles: rolesOfNode(survey, node) }] : []
  })
  const ofService = (api?.apiServers ?? [])
    .flatMap((one) => at(survey, one))
    .filter(({ address }) => ![endpoint?.address, nodeLocalAddress].includes(address))
  const all = [...ofNodes, ...ofEtcd(survey), ...ofBalancers(survey), ...ofService]
  const open = all.filter(({ address }) => isIPv4(address) && !isLoopback(address) && !hosts.some((host) => hasAddress(host, address)))
  return [...groupBy(open, ({ address }) => address)].map(([address, same]) => ({
    address,
    names: [...new Set(same.flatMap(({ names }) => names))],
    roles: roles.filter((role) => same.some((one) => one.roles.includes(role))),
  }))
}

/**
 * The machine that has the address of the endpoint, if it is not known yet. Its own address is the one that has the same hardware address in
 * the neighbour table of a host. known_hosts more often has that one than a virtual IP, so it comes first.
 */
export const holderOf = (survey: Known): Lead[] => {
  const { endpoint, hosts } = survey
  const address = endpoint?.address
  if (!endpoint || !address || isLoopback(address) || onlyServerAt(survey, endpoint) || hosts.some((host) => hasAddress(host, address)))
    return []
  const twins = hosts.flatMap(({ live }) => {
    const { [address]: hardware, ...others } = live?.neighbours ?? {}
    const same = Object.keys(others).filter((one) => others[one] === hardware)
    // A router that answers for other networks has many addresses.
    return same.length === 1 ? same : []
  })
  const names = [...new Set([address, endpoint.host])]
  return [...new Set([...twins, address])].map((one) => ({ address: one, names, roles: [] }))
}
