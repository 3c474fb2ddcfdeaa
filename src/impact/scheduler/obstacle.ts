import type { SchedulingReason } from '../report.js'

/** Why a pod does not fit on a node. */
export interface Obstacle {
  reason: SchedulingReason
  /** Describes the node, such as `insufficient cpu` or `not selected by its nodeSelector`. */
  message: string
}

/** Describes several nodes. The first one gives the reason. */
export const combineObstacles = (obstacles: readonly (Obstacle | undefined)[]): Obstacle => {
  const distinct = new Map<string, Obstacle>()
  for (const obstacle of obstacles) {
    if (obstacle) distinct.set(obstacle.message, obstacle)
  }

  const [first] = distinct.values()
  if (!first) return { reason: 'no-other-node', message: 'the cluster has no other node' }

  return { reason: first.reason, message: [...distinct.keys()].join(', ') }
}
