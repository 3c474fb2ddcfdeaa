// What the drill commands take and return, with or without SSH access.

import type { DrillResult } from '../../drill/drill.js'
import type { FaultImpacts } from '../../drill/fault-impacts.js'
import type { PowerSwitch } from '../../drill/faults/power/power-switch.js'
import type { OutageLimits } from '../../drill/outage-limits.js'
import type { DrillPlan, DrillSelection } from '../../drill/plan-drill.js'
import type { ReplicaLoss } from '../../drill/replica-losses.js'
import type { ReportFiles } from '../../drill/write-reports.js'
import type { Cluster } from '../../model/cluster.js'
import type { ChangeOptions, ProbeOptions } from '../options.js'

export interface PowerOptions {
  /** Enables the power faults outside of a lab. */
  powerSwitch?: PowerSwitch | undefined
}

export interface DrillRequest extends ChangeOptions, ProbeOptions, PowerOptions, OutageLimits {
  select: DrillSelection
  /** Run directory. Default: a new one in the cluster's drills directory. */
  out?: string
  /** Default: derived from the current time. */
  seed?: number
  /** The cluster name, as the user typed it to confirm. Required for hosts. */
  confirm?: string
  /** On hosts: the nodes that the confirmation named as the ones to lose for the probes. */
  confirmedLosses?: readonly ReplicaLoss[]
  force?: boolean
  /** Run directory of an earlier drill. */
  compare?: string
}

export interface Drilled extends DrillResult {
  files: ReportFiles
}

/** What a drill would do. */
export interface DrillPreview {
  cluster: Cluster
  lab: boolean
  plan: DrillPlan
  /** Present if the drill takes machines away from a cluster that may have users. */
  impacts?: FaultImpacts | undefined
  /** The image of the probe pods, if the drill starts any. */
  probeImage?: string | undefined
  /** The existing namespace that the drill uses in place of a temporary one. */
  namespace?: string | undefined
}
