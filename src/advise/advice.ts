import {
  type Downtime,
  downtimeOf,
  type Failover,
  type Machines,
  type Shape,
  toleratedBy,
  yearMs,
} from './availability.js'

/** An outage and its origin. `ms` is null if only a repair ends it. */
export interface KnownOutage {
  ms: number | null
  source: 'drill' | 'prediction'
  /** Of a drill: the fault, and when the drill started (RFC 3339). */
  fault?: string
  at?: string
}

export interface Assumptions extends Machines {
  /** The downtime a year that the user accepts. */
  allowedMs?: number
  cluster?: string
  /** The timing profile of the predictions. */
  timing: string
  failure: KnownOutage
  reboot: KnownOutage
}

export interface Option {
  controlPlanes: number
  etcd: 'stacked' | 'separate'
  /** Without workers. The balancers run on the control planes. */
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
  options: Option[]
  /** With `allowedMs`: the option with the fewest machines that keeps it, or null if none does. */
  recommended?: Option | null
}

const shapes: readonly Shape[] = [
  ...[1, 3, 5].map((controlPlanes) => ({ controlPlanes, etcdMachines: 0 })),
  ...[1, 3, 5].map((controlPlanes) => ({
    controlPlanes,
    etcdMachines: Math.max(3, controlPlanes),
  })),
]

/** Compares the usual shapes of a control plane. */
export const adviceFor = (assumptions: Assumptions): Advice => {
  const { failure, reboot, allowedMs } = assumptions
  const failover: Failover = {
    failureMs: failure.ms ?? assumptions.repairMs,
    rebootMs: reboot.ms ?? assumptions.rebootMs,
  }

  const options = shapes.map((shape): Option => {
    const downtime = downtimeOf(shape, assumptions, failover)
    return {
      controlPlanes: shape.controlPlanes,
      etcd: shape.etcdMachines === 0 ? 'stacked' : 'separate',
      machines: shape.controlPlanes + shape.etcdMachines,
      tolerates: toleratedBy(shape),
      downtime,
      availability: 1 - downtime.totalMs / yearMs,
    }
  })

  if (allowedMs === undefined) return { v: 1, assumptions, options }

  const enough = options
    .filter(({ downtime }) => downtime.totalMs <= allowedMs)
    .sort((a, b) => a.machines - b.machines)
  return { v: 1, assumptions, options, recommended: enough[0] ?? null }
}
