import { isIPv4, isIPv6 } from 'node:net'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { ipv6Of, isDualStack } from '../../../features/dual-stack/model.js'
import { type Cluster, workers } from '../../../model/cluster.js'
import { hasCoredns, taintsInFile } from '../../../model/node.js'
import { nodeLocalPort } from '../../../render/endpoint.js'
import { probeName, probeNamespace, probePort } from '../../../render/probe.js'
import { rateAt } from '../pace.js'
import type { ProbeClass } from '../samples.js'
import { dnsAnswered, dnsQuery } from './dns-query.js'
import type { NodeReach } from './from-nodes.js'
import { inClusterScript, onNodeScript, type Query } from './in-cluster-script.js'
import type { Agent } from './request-agents.js'

const probes = {
  // Each of these requests writes a line to the log of an API server, so there are few.
  service: { probe: 'Service from a pod', hz: 5, leastHz: 2 },
  pods: { probe: 'pod to Service to pod', hz: 10, leastHz: 3 },
  dns: { probe: 'DNS', hz: 10, leastHz: 3 },
  // With node-local proxies, there is no other endpoint that could survive the failure of a
  // machine.
  proxy: { probe: 'new connection', hz: 20, leastHz: 5 },
  pods6: { probe: 'pod to Service to pod, IPv6', hz: 10, leastHz: 3 },
  // From the workers, because the computer of the operator may have no IPv6.
  endpoint6: { probe: 'new connection, IPv6', hz: 5, leastHz: 3 },
} as const satisfies Record<string, { probe: ProbeClass; hz: number; leastHz: number }>

type Key = keyof typeof probes
const fromPods: readonly Key[] = ['service', 'pods', 'pods6', 'dns']

const intervalOf = (key: Key, pace: number): number =>
  Math.round(1000 / rateAt(probes[key].hz, probes[key].leastHz, pace))

type Service = { spec?: { clusterIP?: string; clusterIPs?: string[] } }

const clusterIps = async (
  client: KubernetesClient,
  namespace: string,
  name: string,
): Promise<{ ipv4?: string | undefined; ipv6?: string | undefined }> => {
  const service = await client.find<Service>(`/api/v1/namespaces/${namespace}/services/${name}`, {
    deadlineMs: 3000,
  })
  const addresses = service?.spec?.clusterIPs ?? [service?.spec?.clusterIP ?? '']

  return {
    ipv4: addresses.find((address) => isIPv4(address)),
    ipv6: addresses.find((address) => isIPv6(address)),
  }
}

/**
 * Plain HTTP to a TLS port: the error response comes from the API server itself, and needs neither
 * keys nor a handshake.
 */
const refusal = { send: (): Uint8Array => http('/readyz'), expect: 'HTTPS server' }

const query = (key: Key, pace: number, rest: Omit<Query, 'key' | 'intervalMs'>): Query => ({
  key,
  intervalMs: intervalOf(key, pace),
  ...rest,
})

/**
 * Requests that a node sends from its own network: to its own proxy, or to the second virtual IP.
 */
const ofNodes = ({ balancer, endpoint }: Cluster, pace: number): Query[] => {
  const toApi = (key: Key, address: string, port: number): Query[] => [
    query(key, pace, {
      protocol: 'tcp',
      address,
      port,
      send: refusal.send(),
      expect: refusal.expect,
    }),
  ]

  if (balancer === 'node-local') return toApi('proxy', '127.0.0.1', nodeLocalPort)

  const second = ipv6Of(endpoint)
  return second ? toApi('endpoint6', second, endpoint.port) : []
}

const http = (path: string): Uint8Array =>
  Buffer.from(`GET ${path} HTTP/1.1\r\nHost: probe\r\nConnection: close\r\n\r\n`)

/** Requests to existing Services. */
export const asksOf = async (
  client: KubernetesClient,
  dnsDomain: string,
  pace: number,
): Promise<Query[]> => {
  const [{ ipv4: api }, probe, { ipv4: dns }] = await Promise.all([
    clusterIps(client, 'default', 'kubernetes'),
    clusterIps(client, probeNamespace, probeName),
    clusterIps(client, 'kube-system', 'kube-dns'),
  ])

  const toProbes = (key: Key, address: string | undefined): Query[] =>
    address
      ? [
          query(key, pace, {
            protocol: 'tcp',
            address,
            port: 80,
            send: http('/hostname'),
            expect: '^HTTP/1.1 200 .*\\r\\n\\r\\n.',
          }),
        ]
      : []

  return [
    ...(api
      ? [
          query('service', pace, {
            protocol: 'tcp',
            address: api,
            port: 443,
            send: refusal.send(),
            expect: refusal.expect,
          }),
        ]
      : []),
    ...toProbes('pods', probe.ipv4),
    ...toProbes('pods6', probe.ipv6),
    ...(dns
      ? [
          query('dns', pace, {
            protocol: 'udp',
            address: dns,
            port: 53,
            send: dnsQuery(`kubernetes.default.svc.${dnsDomain}`),
            expect: dnsAnswered,
          }),
        ]
      : []),
  ]
}

/** Shell text that sends requests from the network of the probe pod on a machine. */
export const fromProbePod = (asks: readonly Query[]): string =>
  inClusterScript(asks, 'agnhost', probePort)

/**
 * The agents that measure the effect on pods: one in the network of the probe pod on every worker,
 * as soon as `asks` are known. With node-local proxies or a second virtual IP, also one on each
 * node itself.
 */
export const podAgents = (
  cluster: Cluster,
  pace: number,
  asks: () => readonly Query[] | undefined,
): Agent[] => {
  const inPod = (): string | undefined => {
    const known = asks()
    return known === undefined || known.length === 0 ? undefined : fromProbePod(known)
  }

  const classesOf = (keys: readonly Key[]): Agent['classes'] =>
    keys.map((key) => ({ key, probe: probes[key].probe, intervalMs: intervalOf(key, pace) }))

  const keys = fromPods.filter(
    (key) => (key !== 'dns' || hasCoredns(cluster)) && (key !== 'pods6' || isDualStack(cluster)),
  )
  const ofPod = { classes: classesOf(keys), script: inPod }
  const ofNode = ofNodes(cluster, pace).map((own) => ({
    classes: classesOf([own.key as Key]),
    script: () => onNodeScript([own]),
  }))

  return workers(cluster).flatMap((machine) => {
    const hasProbe = !taintsInFile(machine).some(({ effect }) => effect === 'NoExecute')
    return [...(hasProbe ? [ofPod] : []), ...ofNode].map((kind) => ({
      ...kind,
      machine: machine.name,
    }))
  })
}

/** The agents of a cluster without test pods, in the networks of its workers. */
export const nodeAgents = (
  { senders }: NodeReach,
  pace: number,
  asks: () => readonly Query[] | undefined,
): Agent[] =>
  senders.map(({ machine, keys }) => ({
    machine,
    classes: keys.map((key) => ({
      key,
      probe: key === 'dns' ? 'DNS' : 'Service from a node',
      intervalMs: intervalOf(key, pace),
    })),
    script: () => {
      const own = asks()?.filter(({ key }) => keys.some((desired) => desired === key))
      return own?.length ? onNodeScript(own) : undefined
    },
  }))
