import { parseMilliValue } from '../base/quantity.js'
import type { Container } from './kubernetes-container.js'
import type { Pod } from './kubernetes-pod.js'

/** The containers that run for as long as the pod: sidecars are init containers that restart. */
export const listLongRunningContainers = ({ spec }: Pod): Container[] => [
  ...(spec?.containers ?? []),
  ...(spec?.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always'),
]

const cache = new WeakMap<Pod, ReadonlyMap<string, number>>()

/**
 * The resources that the scheduler reserves for a pod, in milli-units. Init containers run one
 * after another, so only the largest counts.
 */
export const getPodRequests = (pod: Pod): ReadonlyMap<string, number> => {
  const cached = cache.get(pod)
  if (cached) return cached

  // Each pod also takes one of the node's allocatable `pods`.
  const requests = new Map([['pods', 1000]])

  const addRequests = (
    containers: readonly Pick<Container, 'resources'>[],
    combine: (a: number, b: number) => number,
  ): void => {
    const quantities = containers.flatMap(({ resources }) =>
      Object.entries(resources?.requests ?? {}),
    )
    for (const [name, quantity] of quantities) {
      requests.set(name, combine(requests.get(name) ?? 0, parseMilliValue(quantity)))
    }
  }

  addRequests(listLongRunningContainers(pod), (a, b) => a + b)
  // The largest init container, or the pod-level request, counts if it exceeds that sum.
  addRequests([...(pod.spec?.initContainers ?? []), pod.spec ?? {}], Math.max)
  addRequests([{ resources: { requests: pod.spec?.overhead ?? {} } }], (a, b) => a + b)

  cache.set(pod, requests)
  return requests
}

/** Sorts pods by their requests for memory, and then for CPU. */
export const compareLargestFirst = (a: Pod, b: Pod): number => {
  const compare = (resource: string): number =>
    (getPodRequests(b).get(resource) ?? 0) - (getPodRequests(a).get(resource) ?? 0)

  return compare('memory') || compare('cpu')
}
