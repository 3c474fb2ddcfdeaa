// Finds the Nodes that run etcd, which decides how many control planes a cluster can lose.

import type { Node } from '../../client/kubernetes-node.js'
import { isLoopback, parseLenientUrl } from '../../doctor/formats/url.js'
import { toShortHostName } from '../../model/host-names.js'
import { type ApiState, findComponentPod } from './api-state.js'

const etcdRoleKey = 'node-role.kubernetes.io/etcd'

export interface EtcdMembers {
  nodes: string[]
  /** Includes the members that are not Nodes. Absent if any control plane may run another one. */
  count?: number
}

const hasHost = ({ metadata, status }: Node, host: string): boolean =>
  toShortHostName(metadata.name) === toShortHostName(host) ||
  status?.addresses?.some(({ address }) => address.toLowerCase() === host) === true

/** The hosts in `--etcd-servers` of the API server on a Node. Nodes appear by their names. */
const listEtcdServers = (state: ApiState, node: string): string[] => {
  const containers = findComponentPod(state, node, 'kube-apiserver')?.spec?.containers ?? []
  const words = containers.flatMap(({ command = [], args = [] }) => [...command, ...args])
  const urls = /--etcd-servers[= ](\S+)/.exec(words.join(' '))?.[1]?.split(',') ?? []

  const toName = (url: string): string => {
    // A Unix socket has no host.
    const host = url.startsWith('unix') ? undefined : parseLenientUrl(url)?.host
    if (!host || isLoopback(host)) return node

    return state.nodes.find((candidate) => hasHost(candidate, host))?.metadata.name ?? host
  }

  return [...new Set(urls.map(toName))]
}

/** Goes by the role label, the pods of etcd, and the flags of the API servers. */
export const findEtcdMembers = (state: ApiState, controlPlanes: readonly string[]): EtcdMembers => {
  const names = state.nodes.map(({ metadata }) => metadata.name)
  const labelled = state.nodes
    .filter(({ metadata }) => metadata.labels?.[etcdRoleKey] !== undefined)
    .map(({ metadata }) => metadata.name)
  const visible = names.filter(
    (name) => labelled.includes(name) || findComponentPod(state, name, 'etcd'),
  )

  // The flags say nothing here: an API server can reach the members through a local proxy.
  if (labelled.length > 0) return { nodes: visible, count: visible.length }

  const serverLists = controlPlanes.map((name) => listEtcdServers(state, name))
  const servers = new Set(serverLists.flat())
  const nodes = names.filter((name) => visible.includes(name) || servers.has(name))
  if (serverLists.length === 0 || serverLists.some((list) => list.length === 0)) return { nodes }

  // One unknown host for each remaining control plane may be its address in another network.
  const unknownHosts = [...servers].filter((server) => !names.includes(server))
  const remaining = controlPlanes.filter((name) => !nodes.includes(name))
  if (remaining.length > 0 && unknownHosts.length === remaining.length) return { nodes }

  return { nodes, count: Math.max(nodes.length, ...serverLists.map((list) => list.length)) }
}
