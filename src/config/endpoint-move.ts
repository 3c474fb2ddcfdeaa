import {
  type ApiEntry,
  type Cluster,
  controlPlanes,
  entriesOf,
  hasOnlyName,
  hasVirtualIp,
  sameEntry,
} from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import { usesRouterIds } from '../virtual-ip/managers.js'

const textOf = ({ address, port }: ApiEntry): string => `${address}:${port}`

const leadsTo = (cluster: Cluster, entry: ApiEntry): boolean =>
  entriesOf(cluster).some((candidate) => sameEntry(candidate, entry))

/**
 * Whether clients need the previous address until they know the new one. Another kind of load
 * balancer always has another address, and replaces the previous one in its own way. The address of
 * a control plane answers in any case. A name stays as long as it is in the certificates.
 */
const mustStay = (applied: Cluster, desired: Cluster): boolean => {
  const sameKind = hasVirtualIp(applied)
    ? hasVirtualIp(desired)
    : applied.balancer === desired.balancer

  return (
    sameKind &&
    !hasOnlyName(applied) &&
    !controlPlanes(applied).some(({ address }) => address === applied.endpoint.address)
  )
}

/**
 * Finds changes of the endpoint that disconnect nodes or clients. Its address can only be exchanged
 * for one that already leads to the API, and must remain in `also`.
 */
export const refusedEndpoint = (applied: Cluster, desired: Cluster): Problem[] => {
  const [was, now] = [textOf(applied.endpoint), textOf(desired.endpoint)]
  if (!mustStay(applied, desired)) return []
  if (applied.hosted) {
    return was === now ? [] : [problem('field-cannot-change', { field: 'spec.endpoint', was, now })]
  }
  if (!hasOnlyName(desired) && !leadsTo(applied, desired.endpoint)) {
    const next = `keep ${was} as spec.endpoint, add ${now} to spec.endpoint.also, and apply the file. Then exchange the two, and apply it again`
    return [problem('endpoint-in-use', { was, now, next })]
  }

  if (!leadsTo(desired, applied.endpoint)) {
    return [
      problem('endpoint-in-use', {
        was,
        now,
        next: `add ${was} to spec.endpoint.also until all clients use ${now}`,
      }),
    ]
  }

  return usesRouterIds(applied) && usesRouterIds(desired) ? changedRouterIds(applied, desired) : []
}

/**
 * Finds an endpoint that an unfinished change has given to nodes and pods, and that the new file
 * leaves out. The load balancers would release it while it is in use.
 */
export const abandonedEndpoint = (
  applied: Cluster,
  begun: Cluster,
  desired: Cluster,
): Problem[] => {
  const isInUse =
    !sameEntry(applied.endpoint, begun.endpoint) &&
    leadsTo(applied, begun.endpoint) &&
    mustStay(begun, desired)
  if (!isInUse || leadsTo(desired, begun.endpoint)) return []

  const [was, now] = [textOf(begun.endpoint), textOf(desired.endpoint)]
  const next = `a change to ${was} was interrupted. Add ${was} to spec.endpoint.also, and apply the file. Then remove it, and apply the file again`
  return [problem('endpoint-in-use', { was, now, next })]
}

/** Balancers with different router ids do not hear each other, so each would take the address. */
const changedRouterIds = (applied: Cluster, desired: Cluster): Problem[] =>
  entriesOf(desired).flatMap(({ address, virtualRouterId: now }, i) => {
    const was = entriesOf(applied).find((entry) => entry.address === address)?.virtualRouterId
    const field =
      i === 0 ? 'spec.virtualRouterId' : `virtualRouterId of ${address} in spec.endpoint.also`
    return was === undefined || was === now
      ? []
      : [problem('router-id-in-use', { address, was, now, field })]
  })
