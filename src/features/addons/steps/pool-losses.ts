import { parseAddress, parsePool, within } from '../../../base/ipv4.js'
import { discardError } from '../../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Loss } from '../../../model/plan.js'
import { problem } from '../../../model/problem.js'
import type { ObjectReview } from '../../../steps/edits/managed-objects.js'
import { nameOf } from '../../../steps/edits/object-record.js'
import { metallbNamespace } from '../render/metallb.js'

interface Service extends KubernetesObject {
  status?: { loadBalancer?: { ingress?: { ip?: string }[] } }
}

const rangesOf = (pool: KubernetesObject): string[] | undefined =>
  (pool.spec as { addresses?: string[] } | undefined)?.addresses

const hasAddress = (pool: KubernetesObject, address: string): boolean =>
  (rangesOf(pool) ?? []).some((text) => {
    const [range, number] = [parsePool(text), parseAddress(address)]
    return range !== undefined && number !== undefined && within(number, range)
  })

type Client = Pick<KubernetesClient, 'list'>

/** Throws the errors of the client. No pools if their kind was deleted. */
const poolsIn = (client: Client): Promise<KubernetesObject[]> =>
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
const addressLosses = async (
  client: Client,
  cause: 'address-leaves-pool' | 'address-loses-metallb',
  previous: readonly KubernetesObject[],
  remaining: readonly KubernetesObject[],
): Promise<Loss[]> => {
  const services = await client.list<Service>('/api/v1/services', {
    fieldSelector: 'spec.type=LoadBalancer',
  })

  return services.items.flatMap((service) =>
    (service.status?.loadBalancer?.ingress ?? [])
      .flatMap(({ ip }) => ip ?? [])
      .filter(
        (address) =>
          previous.some((pool) => hasAddress(pool, address)) &&
          !remaining.some((pool) => hasAddress(pool, address)),
      )
      .map((address): Loss => {
        const application = nameOf({ ...service, kind: 'Service' })
        return { loses: 'address', application, problem: problem(cause, { application, address }) }
      }),
  )
}

/**
 * The Services whose address MetalLB would take away, because it leaves quorate's pool and no pool
 * of the owner has it.
 */
export const poolLosses = async (
  client: Client,
  reviews: readonly ObjectReview[],
): Promise<Loss[]> => {
  const { live, applied } = reviews.find(({ desired }) => desired.kind === 'IPAddressPool') ?? {}
  // A kept edit of the addresses leaves them as they are.
  if (
    !live ||
    !applied ||
    !rangesOf(applied) ||
    String(rangesOf(live)) === String(rangesOf(applied))
  ) {
    return []
  }

  const others = (await poolsIn(client)).filter(
    ({ metadata }) => metadata.name !== live.metadata.name,
  )
  return addressLosses(client, 'address-leaves-pool', [live], [applied, ...others])
}

/**
 * The Services with an address of any pool of MetalLB, except those among the `leaving` objects.
 */
export const metallbLosses = async (
  client: Client,
  leaving: readonly KubernetesObject[],
): Promise<Loss[]> => {
  const losses = await addressLosses(client, 'address-loses-metallb', await poolsIn(client), [])
  return losses.filter(
    ({ application }) => !leaving.some((object) => nameOf(object) === application),
  )
}
