// Finds the LoadBalancer Services that would lose their address if the MetalLB pool shrinks or
// MetalLB is removed. Each such loss needs --accept-loss.

import { isInPool } from '../../../base/ipv4.js'
import { discardError } from '../../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import type { IpAddressPool } from '../../../client/kubernetes-metallb.js'
import type { Service } from '../../../client/kubernetes-network.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Loss } from '../../../model/plan.js'
import { problem } from '../../../model/problem.js'
import { probeNamespace } from '../../../render/probe.js'
import type { ObjectReview } from '../../../steps/edits/managed-objects.js'
import { formatObjectName } from '../../../steps/edits/object-record.js'
import { metallbNamespace } from '../render/metallb.js'

const testServer = { name: 'web', namespace: probeNamespace }
const testService = { apiVersion: 'v1', kind: 'Service', metadata: testServer }

/** Clusters of releases up to 0.4.0 have these objects, which hold an address of the pool. */
export const formerTestServer: KubernetesObject[] = [
  { apiVersion: 'apps/v1', kind: 'Deployment', metadata: testServer },
  { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata: testServer },
  testService,
]

const getRanges = (pool: IpAddressPool): string[] | undefined => pool.spec?.addresses

const hasAddress = (pool: KubernetesObject, address: string): boolean =>
  (getRanges(pool) ?? []).some((text) => isInPool(address, text))

type Client = Pick<KubernetesClient, 'list'>

/** Empty if the IPAddressPool CRD was deleted. Throws any other client error. */
const listPools = (client: Client): Promise<KubernetesObject[]> =>
  client.list(`/apis/metallb.io/v1beta1/namespaces/${metallbNamespace}/ipaddresspools`).then(
    ({ items }) => items,
    (error: unknown) => {
      if (error instanceof ApiError && error.status === 404) {
        discardError(error)
        return []
      }

      throw error
    },
  )

/**
 * A loss for each address of a Service that is in one of the `previous` pools and in none of the
 * `remaining`.
 */
const findAddressLosses = async (
  client: Client,
  cause: 'address-leaves-pool' | 'address-loses-metallb',
  previous: readonly KubernetesObject[],
  remaining: readonly KubernetesObject[],
): Promise<Loss[]> => {
  const services = await client.list<Service>('/api/v1/services', {
    fieldSelector: 'spec.type=LoadBalancer',
  })

  const isLost = (address: string): boolean =>
    previous.some((pool) => hasAddress(pool, address)) &&
    !remaining.some((pool) => hasAddress(pool, address))

  return services.items.flatMap((service) => {
    const application = formatObjectName({ ...service, kind: 'Service' })
    if (application === formatObjectName(testService)) return []

    const addresses = (service.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? [])
    return addresses.filter(isLost).map(
      (address): Loss => ({
        loses: 'address',
        application,
        problem: problem(cause, { application, address }),
      }),
    )
  })
}

/**
 * Finds the Services whose address MetalLB would revoke, because it is removed from quorate's pool
 * and is in none of the user's pools.
 */
export const findPoolLosses = async (
  client: Client,
  reviews: readonly ObjectReview[],
): Promise<Loss[]> => {
  const { live, applied } = reviews.find(({ desired }) => desired.kind === 'IPAddressPool') ?? {}
  if (!live || !applied) return []

  // If a manual edit of the addresses is kept, they do not change.
  const newRanges = getRanges(applied)
  if (!newRanges || String(getRanges(live)) === String(newRanges)) return []

  const otherPools = (await listPools(client)).filter(
    ({ metadata }) => metadata.name !== live.metadata.name,
  )
  return findAddressLosses(client, 'address-leaves-pool', [live], [applied, ...otherPools])
}

/** The Services with an address of any pool of MetalLB. */
export const findMetallbLosses = async (client: Client): Promise<Loss[]> =>
  findAddressLosses(client, 'address-loses-metallb', await listPools(client), [])
