import { validateTogether } from '../../config/neighbours.js'
import { guestsOf } from '../../lab/lab.js'
import type { Cluster } from '../../model/cluster.js'
import { ProblemError } from '../../model/problem.js'
import { readApplied } from '../state/applied.js'
import { stateOf, stateRoot } from '../state/state.js'

/** Other clusters on the network of the same lab: the host cluster and its hosted clusters. */
const otherLabs = async (cluster: Cluster): Promise<Cluster[]> => {
  const names = (await guestsOf(cluster.hosted?.host.name ?? cluster.name, stateRoot())).filter(
    (name) => name !== cluster.name,
  )
  return (await Promise.all(names.map((name) => readApplied(stateOf(name, 'lab'))))).flatMap(
    (one) => (one ? [one.cluster] : []),
  )
}

/** Throws all conflicts between this cluster and the others on its network, before any change. */
export const requireCompatibleLabs = async (cluster: Cluster): Promise<void> => {
  const others = await otherLabs(cluster)
  const found = validateTogether([...others, cluster]).filter(
    (one) => one.cluster === others.length && one.problem.severity === 'error',
  )
  if (found.length > 0) throw new AggregateError(found.map((one) => new ProblemError(one.problem)))
}
