// Tests MetalLB with the Services that it announces. quorate has no such Service itself, because any
// address of the pool may be needed. An ARP request reaches no application.

import { isInPool } from '../base/ipv4.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ServiceL2Status } from '../client/kubernetes-metallb.js'
import type { EndpointSlice, Service } from '../client/kubernetes-network.js'
import { metallbNamespace } from '../features/addons/render/metallb.js'
import type { Fleet } from '../machine/fleet.js'
import { perlProgram } from '../machine/perl-program.js'
import type { Cluster } from '../model/cluster.js'
import type { PoolAddress } from './live.js'

/** A few are enough to tell whether MetalLB works. */
const maxAddresses = 3
const maxMachinesToAsk = 3

/** The time limit in the script. */
const scriptTimeoutMs = 1200

/**
 * The node that announces a Service. The record of a dead node stays until its speaker restarts, so
 * the newest record counts.
 */
const findAnnouncingNode = (
  announcements: readonly ServiceL2Status[],
  { metadata: { name, namespace } }: Service,
): string | undefined =>
  announcements
    .filter(({ status }) => status?.serviceName === name && status.serviceNamespace === namespace)
    .sort((a, b) =>
      (b.metadata.creationTimestamp ?? '').localeCompare(a.metadata.creationTimestamp ?? ''),
    )[0]?.status?.node

const hasReadyEndpoint = async (
  client: KubernetesClient,
  { metadata: { name, namespace } }: Service,
  options: CallOptions,
): Promise<boolean> => {
  const { items } = await client.list<EndpointSlice>(
    `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`,
    { ...options, labelSelector: `kubernetes.io/service-name=${name}` },
  )
  return items.some(({ endpoints }) => endpoints?.some((one) => one.conditions?.ready !== false))
}

/**
 * Some addresses of the pool that a node must announce. MetalLB is silent for a Service without a
 * ready pod.
 */
export const listAnnouncedAddresses = async (
  client: KubernetesClient,
  { loadBalancer }: Cluster,
  options: CallOptions,
): Promise<PoolAddress[]> => {
  const [services, announcements] = await Promise.all([
    client.list<Service>('/api/v1/services', {
      ...options,
      fieldSelector: 'spec.type=LoadBalancer',
    }),
    client.list<ServiceL2Status>(
      `/apis/metallb.io/v1beta1/namespaces/${metallbNamespace}/servicel2statuses`,
      options,
    ),
  ])

  const addresses: PoolAddress[] = []
  for (const service of services.items) {
    const announcer = findAnnouncingNode(announcements.items, service)
    const address = service.status?.loadBalancer?.ingress?.find(
      ({ ip }) => ip && loadBalancer?.addressPool.some((pool) => isInPool(ip, pool)),
    )?.ip
    if (!announcer || !address || !(await hasReadyEndpoint(client, service, options))) continue

    const { name, namespace } = service.metadata
    addresses.push({ service: `${namespace}/${name}`, address, announcer })
    if (addresses.length === maxAddresses) break
  }

  return addresses
}

/**
 * Asks for an address from a machine that does not announce it. Returns the target unchanged if
 * there is no such machine. Throws if none of them can ask.
 */
export const queryPoolAddress = async (
  { cluster, fleet }: { cluster: Cluster; fleet: Pick<Fleet, 'machine'> },
  target: PoolAddress,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
): Promise<PoolAddress> => {
  const machines = cluster.machines.filter(({ name }) => name !== target.announcer)
  const errors: unknown[] = []

  for (const { name, address: own } of machines.slice(0, maxMachinesToAsk)) {
    const script = perlProgram(['observe/arp-query.pl'], { own, address: target.address })
    try {
      const { stdout } = await fleet
        .machine(name)
        .sh(script, { timeoutMs: deadlineMs + scriptTimeoutMs, ...(signal ? { signal } : {}) })

      return { ...target, askedFrom: name, responds: stdout.trim() !== '' }
    } catch (error) {
      signal?.throwIfAborted()
      errors.push(error)
    }
  }

  if (errors.length > 0) throw errors[0]
  return target
}
