// Tests pod networking, Services and DNS from inside the cluster. The "probes" are the pods of
// quorate's agnhost DaemonSet (not kubelet probes). They take no commands, so a script on their
// machine opens the connections from their network namespace.

import { mapWithConcurrency } from '../base/concurrency.js'
import { describeError } from '../base/describe-error.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { Service } from '../client/kubernetes-network.js'
import type { LiveObject } from '../client/kubernetes-object.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { isDualStack } from '../features/dual-stack/model.js'
import type { Fleet } from '../machine/fleet.js'
import { guestScript } from '../machine/guest-script.js'
import { type Cluster, type MachineSpec, nodes, workers } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { PodFacts } from '../model/observed.js'
import { guestFile } from '../package.js'
import { hasKnownDns } from '../render/cluster-dns.js'
import { probeName, probeNamespace, probePort } from '../render/probe.js'
import type { ProbeResponse } from './live.js'
import { toPodFacts } from './objects.js'

/** Pods of the probe DaemonSet, identified by the label from render/. */
export const isProbePod = (pod: PodFacts): boolean =>
  pod.namespace === probeNamespace && pod.labels['app.kubernetes.io/name'] === probeName

/** Nodes that run ordinary pods: the workers, or every node if there are no workers. */
export const listProbedMachines = (cluster: Cluster): MachineSpec[] =>
  workers(cluster).length > 0 ? workers(cluster) : nodes(cluster)

/** A pod that runs the server of the probes. */
export interface TestPod extends PodFacts {
  uid: string
}

export const toTestPod = (pod: Pod): TestPod => ({
  ...toPodFacts(pod),
  uid: pod.metadata.uid ?? '',
})

export interface ProbeAccess {
  cluster: Cluster
  fleet: Pick<Fleet, 'machine'>
}

type ProbeOptions = CallOptions & { deadlineMs: number }

interface ConnectionTest {
  targetKind: ProbeResponse['targetKind']
  target: string
  url: string
  isExpected(response: string): boolean
}

const formatUrl = (host: string, port: number): string =>
  `http://${host.includes(':') ? `[${host}]` : host}:${port}/hostname`

/** For the SSH session, and the start of the script. */
const scriptMarginMs = 3500

/** Why the API server does not reach the pod, as it must reach webhooks. Undefined if it does. */
const findProxyFailure = async (
  client: KubernetesClient,
  { namespace, name }: PodFacts,
  options: CallOptions,
): Promise<string | undefined> => {
  try {
    const pod = { namespace, name, port: probePort }
    const { status, body } = await client.proxyPod(pod, '/hostname', options)
    if (status === 200) return undefined

    return body.toString('utf8').trim().slice(0, 200) || `HTTP ${status}`
  } catch (error) {
    options.signal?.throwIfAborted()
    return describeError(error)
  }
}

/** Returns a response for each test. Throws only the reason of the caller's signal. */
const runConnectionTests = async (
  client: KubernetesClient,
  { fleet }: ProbeAccess,
  pod: TestPod,
  tests: readonly ConnectionTest[],
  options: ProbeOptions,
): Promise<ProbeResponse[]> => {
  const { node = '' } = pod
  const { deadlineMs, signal } = options
  const failAll = (detail: string): ProbeResponse[] =>
    tests.map(({ targetKind, target }) => ({ node, targetKind, target, ok: false, detail }))

  const proxyFailure = await findProxyFailure(client, pod, options)
  if (proxyFailure) return failAll(proxyFailure)

  const script = guestScript('observe/pod-connections.sh', {
    pod: pod.uid,
    targets: tests.map(({ url }) => url).join(' '),
    seconds: deadlineMs / 1000,
    program: guestFile('observe/pod-connections.pl'),
  })

  try {
    const { stdout } = await fleet
      .machine(node)
      .sh(script, { timeoutMs: deadlineMs + scriptMarginMs, ...(signal ? { signal } : {}) })
    const results = [...stdout.matchAll(/^(\S+) (ok|failed) (.*)$/gm)]

    return tests.map(({ targetKind, target, url, isExpected }) => {
      const [, , outcome, text = ''] = results.find((result) => result[1] === url) ?? []
      const ok = outcome === 'ok' && isExpected(text)
      return { node, targetKind, target, ok, detail: text || 'no response' }
    })
  } catch (error) {
    signal?.throwIfAborted()
    return failAll(describeError(error)).map((response) => ({ ...response, isUntested: true }))
  }
}

/**
 * Targets of every probe pod: a DNS name of the cluster, and in each address family the probe on
 * the next node and the Service of all probes.
 */
const listConnectionTests = (
  nextPod: PodFacts | undefined,
  isProbeName: (name: string) => boolean,
  services: readonly string[],
): ConnectionTest[] => [
  {
    targetKind: 'name',
    target: 'kubernetes.default',
    url: 'http://kubernetes.default:443/readyz',
    // Plain HTTP to the TLS port: the error response of the API server shows that the name was
    // resolved and the server was reached.
    isExpected: (response) => /HTTPS server/i.test(response),
  },
  ...[nextPod?.ip ?? [], nextPod?.ipv6 ?? []].flat().map(
    (host): ConnectionTest => ({
      targetKind: 'pod',
      target: `${nextPod?.node} (${host})`,
      url: formatUrl(host, probePort),
      isExpected: (response) => response === nextPod?.name,
    }),
  ),
  ...services.map(
    (host): ConnectionTest => ({
      targetKind: 'service',
      target: `${probeName}.${probeNamespace}${host.includes(':') ? ' (IPv6)' : ''}`,
      url: formatUrl(host, 80),
      isExpected: isProbeName,
    }),
  ),
]

/**
 * How to address the probe Service. Its cluster IPs are used if there is no CoreDNS, and with dual
 * stack, where the name would work as long as either family does.
 */
const listServiceHosts = async (
  client: KubernetesClient,
  cluster: Cluster,
  options: CallOptions,
): Promise<string[]> => {
  const serviceName = `${probeName}.${probeNamespace}`
  if (hasCoredns(cluster) && !isDualStack(cluster)) return [serviceName]

  const path = `/api/v1/namespaces/${probeNamespace}/services/${probeName}`
  const service = await client.find<LiveObject<Service, 'clusterIP'>>(path, options)
  if (!service) return [serviceName]

  return service.spec.clusterIPs ?? [service.spec.clusterIP]
}

/** Outside a pass, each request in progress needs a connection of its own to the API server. */
const maxConcurrentPods = 48

const isTestable = (cluster: Cluster, { ready, ip, node }: PodFacts): boolean =>
  ready && Boolean(ip) && cluster.machines.some(({ name }) => name === node)

/**
 * Tests the connections of the ready probe pods on the machines of the cluster, in parallel.
 * Omits pods that are not ready; another check reports them.
 */
export const queryProbes = async (
  client: KubernetesClient,
  access: ProbeAccess,
  options: ProbeOptions,
): Promise<ProbeResponse[]> => {
  const { cluster } = access
  const list = await client.list(`/api/v1/namespaces/${probeNamespace}/pods`, options)
  const probePods = list.items.map(toTestPod).filter(isProbePod)
  const pods = probePods.filter((pod) => isTestable(cluster, pod))
  pods.sort((a, b) => (a.node ?? '').localeCompare(b.node ?? ''))

  // The Service also leads to the pods of other nodes.
  const podNames = new Set(probePods.map((pod) => pod.name))
  const services = await listServiceHosts(client, cluster, options)

  const queryOne = (pod: TestPod): Promise<ProbeResponse[]> => {
    const nextPod = pods[(pods.indexOf(pod) + 1) % pods.length]
    const tests = listConnectionTests(
      nextPod === pod ? undefined : nextPod,
      (name) => podNames.has(name),
      services,
    ).filter((test) => test.targetKind !== 'name' || hasCoredns(cluster))

    return runConnectionTests(client, access, pod, tests, options)
  }

  return (await mapWithConcurrency(pods, maxConcurrentPods, queryOne)).flat()
}

/**
 * Like `queryProbes`, for one pod that runs the same binary, also with the user's own DNS. Each node
 * of a rollout is tested like this, so it lists no pods: the Service's response only has to be a
 * name that the DaemonSet would generate.
 */
export const queryPod = async (
  client: KubernetesClient,
  access: ProbeAccess,
  options: ProbeOptions,
  pod: TestPod,
): Promise<ProbeResponse[]> => {
  const { cluster } = access
  if (!isTestable(cluster, pod)) return []

  const services = await listServiceHosts(client, cluster, options)
  const isProbeName = (name: string): boolean => name.startsWith(`${probeName}-`)
  const tests = listConnectionTests(undefined, isProbeName, services).filter(
    (test) => test.targetKind !== 'name' || hasKnownDns(cluster),
  )

  return runConnectionTests(client, access, pod, tests, options)
}
