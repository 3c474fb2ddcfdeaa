// Validates a change of the API endpoint between the last applied cluster file and the desired one.
// A safe change adds the new address to spec.endpoint.also (the additional addresses) first, then
// swaps it with the old one.

import {
  type ApiAddress,
  type Cluster,
  controlPlanes,
  hasVirtualIp,
  isEndpointNameOnly,
  isSameApiEndpoint,
  listApiEndpoints,
} from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import { usesRouterIds } from '../virtual-ip/managers.js'

const formatEndpoint = ({ address, port }: ApiAddress): string => `${address}:${port}`

const servesApiAt = (cluster: Cluster, entry: ApiAddress): boolean =>
  listApiEndpoints(cluster).some((candidate) => isSameApiEndpoint(candidate, entry))

/**
 * Whether the file must keep the old address until clients use the new one. It need not if:
 * - the balancer kind changes, which replaces the address by a separate procedure;
 * - the endpoint is a DNS name, which works as long as it is in the certificates;
 * - the address belongs to a control plane, which responds there anyway.
 */
const mustKeepAddress = (applied: Cluster, desired: Cluster): boolean => {
  const sameKind = hasVirtualIp(applied)
    ? hasVirtualIp(desired)
    : applied.balancer === desired.balancer

  return (
    sameKind &&
    !isEndpointNameOnly(applied) &&
    !controlPlanes(applied).some(({ address }) => address === applied.endpoint.address)
  )
}

/**
 * Finds changes of the endpoint that disconnect nodes or clients. Its address can only be exchanged
 * for one that already leads to the API, and must remain in `also`.
 */
export const validateEndpointChange = (applied: Cluster, desired: Cluster): Problem[] => {
  const oldValue = formatEndpoint(applied.endpoint)
  const newValue = formatEndpoint(desired.endpoint)
  if (!mustKeepAddress(applied, desired)) return []
  if (applied.hosted) {
    if (oldValue === newValue) return []

    const change = { field: 'spec.endpoint', was: oldValue, now: newValue }
    const reason = 'the nodes of a hosted control plane would lose their connection to it'
    return [problem('field-cannot-change', { ...change, reason })]
  }
  if (!isEndpointNameOnly(desired) && !servesApiAt(applied, desired.endpoint)) {
    const hint = `keep ${oldValue} as spec.endpoint, add ${newValue} to spec.endpoint.also, and apply the file. Then exchange the two, and apply it again`
    return [problem('endpoint-in-use', { was: oldValue, now: newValue, next: hint })]
  }

  if (!servesApiAt(desired, applied.endpoint)) {
    return [
      problem('endpoint-in-use', {
        was: oldValue,
        now: newValue,
        next: `add ${oldValue} to spec.endpoint.also until all clients use ${newValue}`,
      }),
    ]
  }

  return usesRouterIds(applied) && usesRouterIds(desired)
    ? findChangedRouterIds(applied, desired)
    : []
}

/**
 * Finds an endpoint that an unfinished change has given to nodes and pods, and that the new file
 * leaves out. The load balancers would release it while it is in use.
 */
export const findAbandonedEndpoint = (
  applied: Cluster,
  interruptedTarget: Cluster,
  desired: Cluster,
): Problem[] => {
  const isInUse =
    !isSameApiEndpoint(applied.endpoint, interruptedTarget.endpoint) &&
    servesApiAt(applied, interruptedTarget.endpoint) &&
    mustKeepAddress(interruptedTarget, desired)
  if (!isInUse || servesApiAt(desired, interruptedTarget.endpoint)) return []

  const oldValue = formatEndpoint(interruptedTarget.endpoint)
  const newValue = formatEndpoint(desired.endpoint)
  const hint = `a change to ${oldValue} was interrupted. Add ${oldValue} to spec.endpoint.also, and apply the file. Then remove it, and apply the file again`
  return [problem('endpoint-in-use', { was: oldValue, now: newValue, next: hint })]
}

/** Balancers with different router ids do not hear each other, so each would take the address. */
const findChangedRouterIds = (applied: Cluster, desired: Cluster): Problem[] =>
  listApiEndpoints(desired).flatMap(({ address, virtualRouterId: newValue }, i) => {
    const oldValue = listApiEndpoints(applied).find(
      (entry) => entry.address === address,
    )?.virtualRouterId
    const field =
      i === 0 ? 'spec.virtualRouterId' : `virtualRouterId of ${address} in spec.endpoint.also`
    return oldValue === undefined || oldValue === newValue
      ? []
      : [problem('router-id-in-use', { address, was: oldValue, now: newValue, field })]
  })
