import { type Cluster, workers } from '../model/cluster.js'
import type { Observed } from '../model/observed.js'

/**
 * The workers that the operator has taken out of service. Claims do not judge them. A machine with
 * another role still counts, because the cluster misses that role, and so do the workers if none is
 * left.
 */
export const fencedWorkers = (cluster: Cluster, observed: Observed): string[] => {
  const fenced = workers(cluster).filter(
    ({ name, roles }) =>
      roles.length === 1 && observed.nodes.some((node) => node.name === name && node.fenced),
  )

  return fenced.length < workers(cluster).length ? fenced.map(({ name }) => name) : []
}
