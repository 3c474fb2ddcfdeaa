// Collects, for each node, whether the name servers of its new pods respond, and whether its
// CoreDNS replicas still have the name servers that new ones would get.

import { mapWithConcurrency } from '../base/concurrency.js'
import { describeError, isTimeoutMessage } from '../base/describe-error.js'
import type { ConfigMap } from '../client/kubernetes-config.js'
import type { Service } from '../client/kubernetes-network.js'
import {
  getApplicationName,
  isServing,
  listContainers,
  type Pod,
} from '../client/kubernetes-pod.js'
import { corednsName } from '../drain/pods.js'
import { nodes } from '../model/cluster.js'
import type { NameServerChange, NameServerResponses } from '../model/name-servers.js'
import { hasCoredns } from '../model/node.js'
import { dnsServiceIp } from '../render/subnet.js'
import {
  compareReplicas,
  type DnsNode,
  type NameServerAccess,
  queryClusterDns,
  readDnsNode,
} from './name-servers.js'
import { findNetworkPolicy } from './restrictions.js'

export interface ClusterDnsFacts {
  servers: string[]
  responses: NameServerResponses
  /** Why pods may reach a server although the node does not. */
  excuse?: string
}

export interface NodeDnsFacts {
  node: string
  /** Its kubelet does not serve its configuration, so nothing is known. */
  isHidden?: true
  /** Not queried if pods only get the address of the DNS Service, which `NodeServices` covers. */
  clusterDns: ClusterDnsFacts | 'not-queried' | { error: string }
  /** The ready replicas that forward to their resolv.conf. */
  replicas: (NameServerChange & { pod: string })[] | { error: string }
}

const resolvConfPath = '/etc/resolv.conf'

/** Outside a pass, each request in progress needs a connection of its own to the API server. */
const maxConcurrentNodes = 48

export const forwardsToResolvConf = (corefile: string): boolean =>
  /(^|[\s{])forward[ \t][^\n{]*[ \t]"?\/etc\/resolv\.conf"?(\s|$)/.test(
    corefile.replace(/#.*/g, ''),
  )

const mountsOwnResolvConf = (pod: Pod): boolean =>
  listContainers(pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .some(({ mountPath }) => mountPath === resolvConfPath)

/** The serving replicas of CoreDNS that forward to the name servers from their kubelet. */
const listForwardingReplicas = async (access: NameServerAccess): Promise<Pod[]> => {
  const { cluster, client, call } = access
  if (!hasCoredns(cluster)) return []

  const namespacePath = '/api/v1/namespaces/kube-system'
  const [configMap, { items }] = await Promise.all([
    client.find<ConfigMap>(`${namespacePath}/configmaps/coredns`, call),
    client.list<Pod>(`${namespacePath}/pods`, { ...call, labelSelector: 'k8s-app=kube-dns' }),
  ])
  if (!forwardsToResolvConf(configMap?.data?.Corefile ?? '')) return []

  return items.filter(
    (pod) => getApplicationName(pod) === corednsName && isServing(pod) && !mountsOwnResolvConf(pod),
  )
}

type ServiceLister = () => Promise<readonly Service[]>

/** Only the address of a Service can work for pods although it fails from their node. */
const findExcuse = async (
  { client, call }: NameServerAccess,
  responses: NameServerResponses,
  listServices: ServiceLister,
): Promise<string | undefined> => {
  for (const [server, response] of Object.entries(responses)) {
    if (response !== 'no route' && !isTimeoutMessage(response)) continue

    const service = (await listServices()).find(({ spec }) => spec?.clusterIPs?.includes(server))
    if (!service) continue
    if (response === 'no route') return 'the host has no default route'

    const policy = await findNetworkPolicy(client, service.metadata.namespace ?? '', call)
    if (policy) return `the NetworkPolicy ${policy} may forbid it`
  }

  return undefined
}

const observeClusterDns = async (
  access: NameServerAccess,
  node: DnsNode,
  listServices: ServiceLister,
): Promise<ClusterDnsFacts | 'not-queried'> => {
  const serviceIp = dnsServiceIp(access.cluster.network.serviceSubnet)
  if (node.clusterDNS.every((server) => server === serviceIp)) return 'not-queried'

  const responses = await queryClusterDns(access, node)
  const excuse = await findExcuse(access, responses, listServices)
  return { servers: node.clusterDNS, responses, ...(excuse ? { excuse } : {}) }
}

const observeNode = async (
  access: NameServerAccess,
  name: string,
  pods: readonly Pod[],
  listServices: ServiceLister,
): Promise<NodeDnsFacts> => {
  const toError = (error: unknown): { error: string } => {
    access.call.signal?.throwIfAborted()
    return { error: describeError(error) }
  }

  const node = await readDnsNode(access, name).catch(toError)
  if (!node) return { node: name, isHidden: true, clusterDns: 'not-queried', replicas: [] }
  if ('error' in node) {
    return { node: name, clusterDns: node, replicas: pods.length > 0 ? node : [] }
  }

  const [clusterDns, replicas] = await Promise.all([
    observeClusterDns(access, node, listServices).catch(toError),
    compareReplicas(access, node, pods).catch(toError),
  ])
  return { node: name, clusterDns, replicas }
}

/**
 * Runs scripts only on nodes with a replica or with their own clusterDNS. With `onlyReplicas`, it
 * omits the nodes without a replica. Throws if the API does not list the replicas.
 */
export const observeDns = async (
  access: NameServerAccess,
  { onlyReplicas = false } = {},
): Promise<NodeDnsFacts[]> => {
  const { cluster, client, call } = access
  const replicas = await listForwardingReplicas(access)
  const listReplicas = (node: string): Pod[] =>
    replicas.filter(({ spec }) => spec?.nodeName === node)

  let services: Promise<Service[]> | undefined
  const listServices: ServiceLister = () => {
    services ??= client.list<Service>('/api/v1/services', call).then(({ items }) => items)
    return services
  }

  const names = nodes(cluster)
    .map(({ name }) => name)
    .filter((name) => !onlyReplicas || listReplicas(name).length > 0)
  return mapWithConcurrency(names, maxConcurrentNodes, (name) =>
    observeNode(access, name, listReplicas(name), listServices),
  )
}
