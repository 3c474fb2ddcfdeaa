import { endpointAddresses, ipv6Addresses } from '../../../features/dual-stack/model.js'
import { type Cluster, endpointNames } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { ChangeContext } from '../../change/context.js'
import type { PlanOptions } from '../../options.js'

const matchesName = (pattern: string, name: string): boolean =>
  pattern === name || pattern === name.replace(/^[^.]+/, '*')

/** Finds the subject alternative names that the API server certificates lose. */
const findRemovedNames = (applied: Cluster, desired: Cluster): string[] => {
  const desiredNames = [...endpointNames(desired), ...endpointAddresses(desired)]
  const appliedNames = new Set([...endpointNames(applied), ...ipv6Addresses([applied.endpoint])])

  return [...appliedNames].filter(
    (name) => !desiredNames.some((pattern) => matchesName(pattern, name)),
  )
}

/**
 * Refuses to remove the endpoint name that quorate has written into kubeconfigs, unless the user
 * accepts the loss. Warns of any other removed name.
 */
export const validateNames = ({ baseline, options }: ChangeContext<PlanOptions>): Problem[] => {
  const applied = baseline.applied?.cluster
  if (!applied) return []

  const removedNames = findRemovedNames(applied, baseline.cluster)
  const { name } = applied.endpoint
  if (name && removedNames.includes(name) && !options.acceptLoss) {
    return [problem('endpoint-name-in-use', { name })]
  }

  if (removedNames.length > 0) {
    const names = removedNames.join(', ')
    const warning = problem('endpoint-name-removed', { names }, { severity: 'warning' })
    options.emit({ type: 'warned', problem: warning })
  }

  return []
}
