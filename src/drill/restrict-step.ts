// A plan names machines, and a cloud or an autoscaler can change them during the drill. The user
// has confirmed only those names, so a node that has joined since is never turned off.

import { type Cluster, workers } from '../model/cluster.js'
import {
  findLossRefusal,
  type LossPermissions,
  listPossibleMembers,
} from './faults/machine-loss.js'
import type { DrillStep } from './plan-drill.js'

interface Clusters {
  planned: Cluster
  current: Cluster
}

/** The API does not show whether etcd still counts the member of a node that is gone. */
const findQuorumDoubt = (
  victims: readonly string[],
  { planned, current }: Clusters,
): string | undefined => {
  const gone = listPossibleMembers(planned).find(
    (member) => !current.machines.some(({ name }) => name === member),
  )
  const losesMember = listPossibleMembers(current).some((member) => victims.includes(member))
  if (!gone || !losesMember) return undefined

  return `${gone} has left the cluster, and may still be a member of etcd; it runs only with --lose-quorum`
}

const losesAllWorkers = (victims: readonly string[], cluster: Cluster): boolean =>
  workers(cluster).length > 0 && workers(cluster).every(({ name }) => victims.includes(name))

/** The machines to lose in place of a planned set, or the reason why there are none. */
const restrictVictims = (
  planned: readonly string[],
  zone: string | undefined,
  clusters: Clusters,
  permissions: LossPermissions,
): string[] | string => {
  const { current } = clusters
  const victims = current.machines
    .filter((machine) => (zone ? machine.zone === zone : planned.includes(machine.name)))
    .map(({ name }) => name)
  if (victims.length === 0) return `${planned.join(', ')} left the cluster during the drill`

  const newcomer = victims.find((name) => !planned.includes(name))
  if (newcomer) return `${newcomer} joined the zone ${zone} after the drill was confirmed`

  if (losesAllWorkers(victims, current) && !losesAllWorkers(planned, clusters.planned)) {
    return `the other workers have left the cluster, so no worker would remain without ${victims.join(', ')}`
  }

  const doubt = permissions.loseQuorum ? undefined : findQuorumDoubt(victims, clusters)
  return doubt ?? findLossRefusal(victims, current, permissions) ?? victims
}

/** The step with the victims that it may still choose, or the reason why it cannot run. */
export const restrictStep = (
  step: DrillStep,
  clusters: Clusters,
  permissions: LossPermissions,
): DrillStep | string => {
  if (!step.allowedVictims) return step

  const results = step.allowedVictims.map((victims) =>
    restrictVictims(victims, step.planned.zone, clusters, permissions),
  )
  const allowedVictims = results.filter((result) => typeof result !== 'string')

  return allowedVictims.length > 0 ? { ...step, allowedVictims } : [...new Set(results)].join('; ')
}
