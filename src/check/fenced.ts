import { type Cluster, workers } from '../model/cluster.js'
import type { Observed } from '../model/observed.js'

/**
 * The workers that the user has taken out of service, which checks skip. A fenced machine with a
 * second role is still checked, because the cluster needs that role. If all workers are fenced,
 * none is skipped.
 */
export const listFencedWorkers = (cluster: Cluster, observed: Observed): string[] => {
  const fenced = workers(cluster).filter(
    ({ name, roles }) =>
      roles.length === 1 && observed.nodes.some((node) => node.name === name && node.fenced),
  )

  return fenced.length < workers(cluster).length ? fenced.map(({ name }) => name) : []
}
