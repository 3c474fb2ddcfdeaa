import { validateTogether } from '../../config/neighbours.js'
import { listHostedLabs } from '../../lab/lab.js'
import type { Cluster } from '../../model/cluster.js'
import { combineProblems } from '../../model/problem.js'
import { readApplied } from '../state/applied.js'
import { getStateDir, getStateRoot } from '../state/state.js'

/** Lists the other clusters on the same lab network: the host cluster and its hosted clusters. */
const listOtherLabs = async (cluster: Cluster): Promise<Cluster[]> => {
  const hostName = cluster.hosted?.host.name ?? cluster.name
  const names = await listHostedLabs(hostName, getStateRoot())
  const otherNames = names.filter((name) => name !== cluster.name)

  const records = await Promise.all(otherNames.map((name) => readApplied(getStateDir(name, 'lab'))))
  return records.filter((record) => record !== undefined).map((record) => record.cluster)
}

/** Throws all conflicts between this cluster and the others on its network, before any change. */
export const requireCompatibleLabs = async (cluster: Cluster): Promise<void> => {
  const otherLabs = await listOtherLabs(cluster)
  const clusterIndex = otherLabs.length
  const conflicts = validateTogether([...otherLabs, cluster]).filter(
    (conflict) => conflict.cluster === clusterIndex && conflict.problem.severity === 'error',
  )

  if (conflicts.length > 0) {
    throw combineProblems(conflicts.map(({ problem }) => problem))
  }
}
