import { workers } from '../../../model/cluster.js'
import { withLogins } from '../../../model/condition.js'
import { queryNodeServices } from '../../../observe/node-services.js'
import type { MeasuredCluster } from '../measured-cluster.js'

/** Kept small, because each sender holds an SSH session and adds lines to the API server logs. */
const maxSenders = 3

/**
 * Workers that send requests from their own network, each with the classes that work from there
 * without a fault.
 */
export interface NodeReachability {
  senders: { machine: string; keys: ('service' | 'dns')[] }[]
  /** What is not measured, and why. */
  notes: string[]
}

/**
 * Finds the workers of an observed cluster that can send requests from the host network. Such a
 * cluster has no probe pods, and may be unable to pull their image. Returns undefined for other
 * clusters.
 */
export const checkNodeReachability = async ({
  cluster,
  fleet,
}: Pick<MeasuredCluster, 'cluster' | 'fleet'>): Promise<NodeReachability | undefined> => {
  if (!cluster.observed) return undefined
  if (cluster.observed.apiOnly) return { senders: [], notes: [] }

  const candidates = workers(withLogins(cluster)).slice(0, maxSenders)
  const results = await Promise.all(
    candidates.map(({ name }) =>
      queryNodeServices(fleet.machine(name), cluster, { deadlineMs: 5000 }),
    ),
  )
  const keys = ['service', 'dns'] as const

  const unreachableKeys = keys.filter(
    (key) => !results.some((result) => result[key] === 'ok' || result[key] === 'off'),
  )
  const notes = unreachableKeys.map((key) => {
    const [first] = results
    const reason = first ? `${first.node}: ${first[key] ?? first.error}` : 'there is no worker'
    const subject = key === 'dns' ? 'DNS' : 'the Service kubernetes'

    return `${subject} is not measured, because no worker reaches it from its own network (${reason})`
  })

  const senders = results.map((result) => ({
    machine: result.node,
    keys: keys.filter((key) => result[key] === 'ok'),
  }))

  return { senders: senders.filter((sender) => sender.keys.length > 0), notes }
}
