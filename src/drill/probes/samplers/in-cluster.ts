// Defines the requests that measure outages from inside the cluster: to the API, to a Service and
// to DNS. An agent is a script on a worker that sends them, mostly from the network namespace of
// quorate's probe pod. `pace` is the fraction of the full request rates.

import { isIPv4, isIPv6 } from 'node:net'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Service } from '../../../client/kubernetes-network.js'
import { getIpv6Address, isDualStack } from '../../../features/dual-stack/model.js'
import { findDnsService } from '../../../impact/roles/dns-service.js'
import { type Cluster, workers } from '../../../model/cluster.js'
import { hasCoredns, listDeclaredTaints } from '../../../model/node.js'
import { nodeLocalPort } from '../../../render/endpoint.js'
import { probeName, probeNamespace } from '../../../render/probe.js'
import { scaleRate } from '../pace.js'
import type { ProbeClass } from '../samples.js'
import { buildDnsQuery, dnsSuccessPattern, getReverseName } from './dns-query.js'
import type { NodeReachability } from './from-nodes.js'
import {
  type AgentQuery,
  type NamedQuery,
  renderInPodScript,
  renderOnNodeScript,
} from './in-cluster-script.js'
import type { RequestAgent } from './request-agents.js'

const probes = {
  // Each of these requests writes a line to the log of an API server, so there are few.
  service: { probe: 'Service from a pod', hz: 5, minHz: 2 },
  pods: { probe: 'pod to Service to pod', hz: 10, minHz: 3 },
  dns: { probe: 'DNS', hz: 10, minHz: 3 },
  // With node-local proxies, no external endpoint survives the failure of a machine, so new
  // connections are measured on each node, to its own proxy.
  proxy: { probe: 'new connection', hz: 20, minHz: 5 },
  pods6: { probe: 'pod to Service to pod, IPv6', hz: 10, minHz: 3 },
  // From the workers, because the user's computer may have no IPv6.
  endpoint6: { probe: 'new connection, IPv6', hz: 5, minHz: 3 },
} as const satisfies Record<string, { probe: ProbeClass; hz: number; minHz: number }>

type ProbeKey = keyof typeof probes
const podProbeKeys: readonly ProbeKey[] = ['service', 'pods', 'pods6', 'dns']

const getIntervalMs = (key: ProbeKey, pace: number): number =>
  Math.round(1000 / scaleRate(probes[key].hz, probes[key].minHz, pace))

const readService = (
  client: KubernetesClient,
  namespace: string,
  name: string,
): Promise<Service | undefined> =>
  client.find<Service>(`/api/v1/namespaces/${namespace}/services/${name}`, { deadlineMs: 3000 })

const getClusterIps = (
  service: Service | undefined,
): { ipv4?: string | undefined; ipv6?: string | undefined } => {
  const addresses = service?.spec?.clusterIPs ?? [service?.spec?.clusterIP ?? '']

  return {
    ipv4: addresses.find((address) => isIPv4(address)),
    ipv6: addresses.find((address) => isIPv6(address)),
  }
}

const buildHttpGet = (path: string): Uint8Array =>
  Buffer.from(`GET ${path} HTTP/1.1\r\nHost: probe\r\nConnection: close\r\n\r\n`)

/**
 * Plain HTTP to a TLS port: the error response comes from the API server itself, and needs neither
 * keys nor a handshake.
 */
const buildApiQuery = (key: ProbeKey, pace: number, address: string, port: number): AgentQuery => ({
  key,
  intervalMs: getIntervalMs(key, pace),
  protocol: 'tcp',
  address,
  port,
  send: buildHttpGet('/readyz'),
  expect: 'HTTPS server',
})

const buildPodQuery = (key: ProbeKey, pace: number, address: string): AgentQuery => ({
  key,
  intervalMs: getIntervalMs(key, pace),
  protocol: 'tcp',
  address,
  port: 80,
  send: buildHttpGet('/hostname'),
  expect: '^HTTP/1.1 200 .*\\r\\n\\r\\n.',
})

const buildLookupQuery = (pace: number, address: string, send: Uint8Array): AgentQuery => ({
  key: 'dns',
  intervalMs: getIntervalMs('dns', pace),
  protocol: 'udp',
  address,
  port: 53,
  send,
  expect: dnsSuccessPattern,
})

/**
 * Requests that a node sends from its own network: to its own proxy, or to the IPv6 virtual IP.
 */
const buildNodeQueries = ({ balancer, endpoint }: Cluster, pace: number): AgentQuery[] => {
  if (balancer === 'node-local') return [buildApiQuery('proxy', pace, '127.0.0.1', nodeLocalPort)]

  const ipv6Address = getIpv6Address(endpoint)
  return ipv6Address ? [buildApiQuery('endpoint6', pace, ipv6Address, endpoint.port)] : []
}

/**
 * Looks up the API, probe and DNS Services, and builds requests for those that exist. If the DNS
 * domain is unknown, the query asks for the name of the API's address, which every domain has.
 */
export const discoverServiceQueries = async (
  client: KubernetesClient,
  dnsDomain: string | undefined,
  pace: number,
): Promise<AgentQuery[]> => {
  const [apiService, probeService, kubeDns] = await Promise.all([
    readService(client, 'default', 'kubernetes'),
    readService(client, probeNamespace, probeName),
    readService(client, 'kube-system', 'kube-dns'),
  ])
  const api = getClusterIps(apiService)
  const probe = getClusterIps(probeService)
  const services = kubeDns ? [kubeDns] : (await client.list<Service>('/api/v1/services')).items
  const dns = getClusterIps(findDnsService(services))

  const queries: AgentQuery[] = []
  const apiAddress = api.ipv4 ?? api.ipv6
  if (apiAddress) queries.push(buildApiQuery('service', pace, apiAddress, 443))
  if (probe.ipv4) queries.push(buildPodQuery('pods', pace, probe.ipv4))
  if (probe.ipv6) queries.push(buildPodQuery('pods6', pace, probe.ipv6))

  const dnsAddress = dns.ipv4 ?? dns.ipv6
  const lookup =
    dnsDomain === undefined && apiAddress
      ? buildDnsQuery(getReverseName(apiAddress), 'PTR')
      : buildDnsQuery(`kubernetes.default.svc.${dnsDomain ?? 'cluster.local'}`)
  if (dnsAddress) queries.push(buildLookupQuery(pace, dnsAddress, lookup))

  return queries
}

export const nameServiceQuery = (query: AgentQuery): NamedQuery => ({
  ...query,
  probe: probes[query.key as ProbeKey].probe,
})

/** Renders a script that sends requests from the network of the probe pod on a machine. */
export const renderProbePodScript = (queries: readonly AgentQuery[]): string =>
  renderInPodScript(queries, 'agnhost', probeName)

/**
 * The agents that measure the effect on pods: one in the network of the probe pod on every worker,
 * as soon as the queries are known. With node-local proxies or an IPv6 virtual IP, also one on
 * each node itself.
 */
export const buildPodAgents = (
  cluster: Cluster,
  pace: number,
  getQueries: () => readonly AgentQuery[] | undefined,
): RequestAgent[] => {
  const renderPodScript = (): string | undefined => {
    const queries = getQueries()
    return queries === undefined || queries.length === 0 ? undefined : renderProbePodScript(queries)
  }

  const toClasses = (keys: readonly ProbeKey[]): RequestAgent['classes'] =>
    keys.map((key) => ({ key, probe: probes[key].probe, intervalMs: getIntervalMs(key, pace) }))

  const keys = podProbeKeys.filter(
    (key) => (key !== 'dns' || hasCoredns(cluster)) && (key !== 'pods6' || isDualStack(cluster)),
  )
  const podTemplate = { classes: toClasses(keys), script: renderPodScript }
  const nodeTemplates = buildNodeQueries(cluster, pace).map((query) => ({
    classes: toClasses([query.key as ProbeKey]),
    script: () => renderOnNodeScript([query]),
  }))

  return workers(cluster).flatMap((machine) => {
    const hasProbePod = !listDeclaredTaints(machine).some(({ effect }) => effect === 'NoExecute')
    const templates = hasProbePod ? [podTemplate, ...nodeTemplates] : nodeTemplates
    return templates.map((template) => ({ ...template, machine: machine.name }))
  })
}

/** The agents of a cluster without test pods, in the networks of its workers. */
export const buildNodeAgents = (
  { senders }: NodeReachability,
  pace: number,
  getQueries: () => readonly AgentQuery[] | undefined,
): RequestAgent[] =>
  senders.map(({ machine, keys }) => ({
    machine,
    classes: keys.map((key) => ({
      key,
      probe: key === 'dns' ? 'DNS' : 'Service from a node',
      intervalMs: getIntervalMs(key, pace),
    })),
    script: () => {
      const queries = getQueries()?.filter((query) => keys.some((key) => key === query.key))
      return queries?.length ? renderOnNodeScript(queries) : undefined
    },
  }))
