import {
  type ControlPlaneTopology,
  countToleratedFailures,
  type Downtime,
  estimateDowntime,
  type Failover,
  type MachineReliability,
  yearMs,
} from './availability.js'

/** A measured or predicted API outage. `ms` is null if only a repair ends it. */
export interface KnownOutage {
  ms: number | null
  source: 'drill' | 'prediction'
  /** If a drill measured it: the fault id, and the drill's start time (RFC 3339). */
  fault?: string
  at?: string
}

export interface Assumptions extends MachineReliability {
  /** The yearly downtime that the user accepts. */
  allowedMs?: number
  cluster?: string
  /** The timing profile of the predictions. */
  timing: string
  /** The API outage when one redundant machine fails without warning. */
  failure: KnownOutage
  /** The API outage when one redundant machine is rebooted cleanly. */
  reboot: KnownOutage
}

export interface ControlPlaneOption {
  controlPlanes: number
  etcd: 'stacked' | 'separate'
  /** Machine count without workers. The balancers run on the control planes. */
  machines: number
  /** How many machines may be down at once. */
  tolerates: number
  downtime: Downtime
  /** From 0 to 1. */
  availability: number
}

export interface Advice {
  v: 1
  assumptions: Assumptions
  options: ControlPlaneOption[]
  /** Set with `allowedMs`: the smallest option that stays within it, or null if none does. */
  recommended?: ControlPlaneOption | null
}

const commonTopologies: readonly ControlPlaneTopology[] = [
  ...[1, 3, 5].map((controlPlanes) => ({ controlPlanes, etcdMachines: 0 })),
  ...[1, 3, 5].map((controlPlanes) => ({
    controlPlanes,
    etcdMachines: Math.max(3, controlPlanes),
  })),
]

/**
 * Compares the expected yearly API downtime of 1, 3 and 5 control planes, each with stacked and
 * with separate etcd.
 */
export const buildAdvice = (assumptions: Assumptions): Advice => {
  const { failure, reboot, allowedMs } = assumptions
  const failover: Failover = {
    failureMs: failure.ms ?? assumptions.repairMs,
    rebootMs: reboot.ms ?? assumptions.rebootMs,
  }

  const options = commonTopologies.map((topology): ControlPlaneOption => {
    const downtime = estimateDowntime(topology, assumptions, failover)
    return {
      controlPlanes: topology.controlPlanes,
      etcd: topology.etcdMachines === 0 ? 'stacked' : 'separate',
      machines: topology.controlPlanes + topology.etcdMachines,
      tolerates: countToleratedFailures(topology),
      downtime,
      availability: 1 - downtime.totalMs / yearMs,
    }
  })

  if (allowedMs === undefined) return { v: 1, assumptions, options }

  const acceptableOptions = options
    .filter(({ downtime }) => downtime.totalMs <= allowedMs)
    .sort((a, b) => a.machines - b.machines)
  return { v: 1, assumptions, options, recommended: acceptableOptions[0] ?? null }
}
