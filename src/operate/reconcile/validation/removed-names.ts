import { endpointAddresses, ipv6Addresses } from '../../../features/dual-stack/model.js'
import { type Cluster, endpointNames } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { Context } from '../../change/context.js'
import type { PlanOptions } from '../../options.js'

const covers = (pattern: string, name: string): boolean =>
  pattern === name || pattern === name.replace(/^[^.]+/, '*')

/** The names that the certificates of the API servers lose. */
const removedNames = (applied: Cluster, desired: Cluster): string[] => {
  const kept = [...endpointNames(desired), ...endpointAddresses(desired)]
  return [...new Set([...endpointNames(applied), ...ipv6Addresses([applied.endpoint])])].filter(
    (name) => !kept.some((one) => covers(one, name)),
  )
}

/**
 * Refuses to remove the name that quorate has written into kubeconfigs, unless the loss is
 * accepted. Warns of all others.
 */
export const validateNames = ({ baseline, options }: Context<PlanOptions>): Problem[] => {
  const applied = baseline.applied?.cluster
  const removed = applied ? removedNames(applied, baseline.cluster) : []
  const name = removed.find((one) => one === applied?.endpoint.name)
  if (name && !options.acceptLoss) return [problem('endpoint-name-in-use', { name })]

  if (removed.length > 0) {
    options.emit({
      type: 'warned',
      problem: problem(
        'endpoint-name-removed',
        { names: removed.join(', ') },
        { severity: 'warning' },
      ),
    })
  }

  return []
}
