import { parseMilliValue } from '../base/quantity.js'
import type { Container, Pod } from './pods.js'

/** The containers that run for as long as the pod: sidecars are init containers that restart. */
export const lastingContainers = ({ spec }: Pod): Container[] => [
  ...(spec?.containers ?? []),
  ...(spec?.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always'),
]

const known = new WeakMap<Pod, ReadonlyMap<string, number>>()

/**
 * What the scheduler reserves for a pod, in thousandths. Init containers run one after another, so
 * only the largest counts.
 */
export const requestsOf = (pod: Pod): ReadonlyMap<string, number> => {
  const cached = known.get(pod)
  if (cached) return cached

  const requests = new Map([['pods', 1000]])

  const count = (
    parts: readonly Pick<Container, 'resources'>[],
    combine: (a: number, b: number) => number,
  ): void => {
    for (const [name, quantity] of parts.flatMap(({ resources }) =>
      Object.entries(resources?.requests ?? {}),
    )) {
      requests.set(name, combine(requests.get(name) ?? 0, parseMilliValue(quantity)))
    }
  }

  count(lastingContainers(pod), (a, b) => a + b)
  count([...(pod.spec?.initContainers ?? []), pod.spec ?? {}], Math.max)
  known.set(pod, requests)
  return requests
}
