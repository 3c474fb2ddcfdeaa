// The fewest ready pods that a workload may have during planned work, whatever the plan says.

import { isJob, mayFitNowhere, type Scenario, type Workload } from './scenario.js'

export interface Floor {
  rule: string
  minReady: number
}

/** Whether nothing speaks against starting the replacement of a single replica first. */
export const startsReplacementFirst = (scenario: Scenario, workload: Workload): boolean => {
  const { kind, nodes, hasService, strategy, volume, condition } = workload
  if (kind !== 'Deployment' || nodes.length !== 1 || !hasService) return false

  const allowsSurge = !strategy || (strategy !== 'Recreate' && strategy.maxUnavailable === 0)
  const isOwnersChoice = workload.optsOut || workload.hasOperator || workload.restart
  const canRollOut = !workload.isPaused && condition !== 'bad-image'
  const hasRoom = scenario.freeSlots === undefined && !scenario.hasFullQuota

  return allowsSurge && hasRoom && !isOwnersChoice && !volume && canRollOut
}

/** Kubernetes rounds the default of 25 % down. A drain may always evict one pod. */
const getMaxUnavailable = ({ strategy, nodes }: Workload): number => {
  if (strategy === 'Recreate') return nodes.length
  return Math.max(1, strategy?.maxUnavailable ?? Math.floor(nodes.length / 4))
}

const listReplicaFloors = (scenario: Scenario, workload: Workload, ready: number): Floor[] => {
  const { kind, budget, nodes } = workload
  const replicas = nodes.length

  if (budget) {
    const minReady =
      'minAvailable' in budget ? budget.minAvailable : replicas - budget.maxUnavailable
    return [{ rule: 'budget', minReady }]
  }
  if (replicas === 1) return []

  const floors = [{ rule: 'last ready replica', minReady: 1 }]
  if (kind === 'StatefulSet' && replicas > 2) {
    floors.push({ rule: 'majority', minReady: Math.floor(replicas / 2) + 1 })
  }

  // A drain does not wait for a replacement that fits nowhere.
  const isPaced = !mayFitNowhere(scenario, workload) && workload.condition !== 'rolling-out'
  if (kind === 'Deployment' && isPaced) {
    floors.push({ rule: 'maxUnavailable', minReady: ready - getMaxUnavailable(workload) })
  }

  return floors
}

/** `ready` is the number of ready pods before the command. No floor is higher than that. */
export const listFloors = (scenario: Scenario, workload: Workload, ready: number): Floor[] => {
  if (isJob(workload)) return []

  const floors = listReplicaFloors(scenario, workload, ready)
  if (startsReplacementFirst(scenario, workload)) {
    floors.push({ rule: 'replacement first', minReady: 1 })
  }
  if (workload.condition === 'missing-key') floors.push({ rule: 'cannot return', minReady: ready })

  return floors.map(({ rule, minReady }) => ({ rule, minReady: Math.min(minReady, ready) }))
}
