import { mapFewAtOnce } from '../base/few-at-once.js'
import { describeError } from '../base/reason.js'
import type { CallOptions } from '../client/http.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { isDualStack } from '../features/dual-stack/model.js'
import { type Cluster, type MachineSpec, nodes, workers } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { PodFacts } from '../model/observed.js'
import { probeName, probeNamespace, probePort } from '../render/probe.js'
import type { ProbeResponse } from './live.js'
import { podFactsOf } from './objects.js'

/** Pods of the probe DaemonSet, identified by the label from render/. */
export const isProbe = (pod: PodFacts): boolean =>
  pod.namespace === probeNamespace && pod.labels['app.kubernetes.io/name'] === probeName

/** Nodes that run ordinary pods: the workers, or every node if there are no workers. */
export const probedMachines = (cluster: Cluster): MachineSpec[] =>
  workers(cluster).length > 0 ? workers(cluster) : nodes(cluster)

interface Dial {
  what: ProbeResponse['what']
  target: string
  host: string
  port: number
  request: string
  /** Whether the response is correct. */
  right(response: string): boolean
}

/** Makes the pod open a connection and returns the response (GET /dial of agnhost's netexec). */
const dialFrom = async (
  client: KubernetesClient,
  pod: PodFacts,
  dial: Dial,
  options: CallOptions,
): Promise<ProbeResponse> => {
  const query = new URLSearchParams({
    host: dial.host,
    port: String(dial.port),
    request: dial.request,
    protocol: 'http',
    tries: '1',
  })

  const head = { node: pod.node ?? '', what: dial.what, target: dial.target }
  try {
    const response = await client.proxyPod(
      { namespace: pod.namespace, name: pod.name, port: probePort },
      `/dial?${query}`,
      options,
    )

    const text = response.body.toString('utf8').trim()
    if (response.status !== 200) {
      return { ...head, ok: false, detail: text.slice(0, 200) || `HTTP ${response.status}` }
    }

    const { responses = [], errors = [] } = JSON.parse(text) as {
      responses?: string[]
      errors?: string[]
    }
    const body = (responses[0] ?? '').trim()

    return {
      ...head,
      ok: dial.right(body),
      detail: (body || errors[0] || 'no answer').slice(0, 200),
    }
  } catch (error) {
    if (options.signal?.aborted) throw options.signal.reason
    return { ...head, ok: false, detail: describeError(error) }
  }
}

/**
 * Targets of every probe pod: a DNS name of the cluster, and in each address family the probe on
 * the next node and the Service of all probes.
 */
const dialsOf = (
  next: PodFacts | undefined,
  names: ReadonlySet<string>,
  services: readonly string[],
): Dial[] => [
  {
    what: 'name',
    target: 'kubernetes.default',
    host: 'kubernetes.default',
    port: 443,
    request: 'readyz',
    // Plain HTTP to the TLS port: the error response of the API server proves that the name was
    // resolved and the server was reached.
    right: (response) => /HTTPS server/i.test(response),
  },
  ...[next?.ip ?? [], next?.ipv6 ?? []].flat().map(
    (host): Dial => ({
      what: 'pod',
      target: `${next?.node} (${host})`,
      host,
      port: probePort,
      request: 'hostname',
      right: (response) => response === next?.name,
    }),
  ),
  ...services.map(
    (host): Dial => ({
      what: 'service',
      target: `${probeName}.${probeNamespace}${host.includes(':') ? ' (IPv6)' : ''}`,
      host,
      port: 80,
      request: 'hostname',
      right: (response) => names.has(response),
    }),
  ),
]

/**
 * The Service of the probes is reached by its addresses without CoreDNS, and with dual stack, where
 * its name would work with either family.
 */
const serviceHosts = async (
  client: KubernetesClient,
  cluster: Cluster,
  options: CallOptions,
): Promise<string[]> => {
  const path = `/api/v1/namespaces/${probeNamespace}/services/${probeName}`
  const isByName = hasCoredns(cluster) && !isDualStack(cluster)
  const found = isByName
    ? undefined
    : await client.find<{ spec: { clusterIP: string; clusterIPs?: string[] } }>(path, options)

  return found
    ? (found.spec.clusterIPs ?? [found.spec.clusterIP])
    : [`${probeName}.${probeNamespace}`]
}

/** Each request in progress needs a connection of its own to the API server. */
const mostAtOnce = 48

/**
 * Tests the connections of the ready probe pods on the machines of the cluster, in parallel and
 * through the API server. Omits pods that are not ready; another check reports them. With `only`,
 * tests that pod instead, which runs the same program.
 */
export const queryProbes = async (
  client: KubernetesClient,
  cluster: Cluster,
  options: CallOptions,
  only?: PodFacts,
): Promise<ProbeResponse[]> => {
  const list = await client.list(`/api/v1/namespaces/${probeNamespace}/pods`, options)
  const all = list.items.map(podFactsOf).filter(isProbe)
  const pods = (only ? [only] : all).filter(
    (pod) => pod.ready && pod.ip && cluster.machines.some(({ name }) => name === pod.node),
  )

  pods.sort((a, b) => (a.node ?? '').localeCompare(b.node ?? ''))
  // The Service also leads to the pods of other nodes.
  const names = new Set(all.map((pod) => pod.name))
  const services = await serviceHosts(client, cluster, options)

  const dials = pods.flatMap((pod, index) => {
    const next = pods[(index + 1) % pods.length]
    return dialsOf(next === pod ? undefined : next, names, services)
      .filter(({ what }) => what !== 'name' || hasCoredns(cluster))
      .map((dial) => ({ pod, dial }))
  })

  return await mapFewAtOnce(dials, mostAtOnce, ({ pod, dial }) =>
    dialFrom(client, pod, dial, options),
  )
}
