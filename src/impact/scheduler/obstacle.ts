import type { SchedulingReason } from '../report.js'

/** Why a pod does not fit on a node. */
export interface Obstacle {
  reason: SchedulingReason
  /** Describes the node, such as `insufficient cpu` or `not selected by its nodeSelector`. */
  message: string
}
