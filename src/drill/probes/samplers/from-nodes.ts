import { workers } from '../../../model/cluster.js'
import { withLogins } from '../../../model/condition.js'
import { queryNodeServices } from '../../../observe/node-services.js'
import type { MeasuredCluster } from '../measured-cluster.js'

/** Each sender holds an SSH session and writes to the logs of the API servers. */
const mostSenders = 3

/**
 * Workers that send requests from their own network, each with the classes that work from there
 * without a fault.
 */
export interface NodeReach {
  senders: { machine: string; keys: ('service' | 'dns')[] }[]
  /** What is not measured, and why. */
  notes: string[]
}

/**
 * Undefined in a cluster with test pods. An observed cluster has none, and may be unable to pull
 * their image.
 */
export const reachOfNodes = async ({
  cluster,
  fleet,
}: Pick<MeasuredCluster, 'cluster' | 'fleet'>): Promise<NodeReach | undefined> => {
  if (!cluster.observed) return undefined

  const asked = workers(withLogins(cluster)).slice(0, mostSenders)
  const seen = await Promise.all(
    asked.map(({ name }) => queryNodeServices(fleet.machine(name), cluster, { deadlineMs: 5000 })),
  )
  const keys = ['service', 'dns'] as const

  const notes = keys.flatMap((key) => {
    if (seen.some((one) => one[key] === 'ok' || one[key] === 'off')) return []

    const reason = seen[0]
      ? `${seen[0].node}: ${seen[0][key] ?? seen[0].error}`
      : 'there is no worker'
    return [
      `${key === 'dns' ? 'DNS' : 'the Service kubernetes'} is not measured, because no worker reaches it from its own network (${reason})`,
    ]
  })

  const senders = seen.map((one) => ({
    machine: one.node,
    keys: keys.filter((key) => one[key] === 'ok'),
  }))

  return { senders: senders.filter((sender) => sender.keys.length > 0), notes }
}
