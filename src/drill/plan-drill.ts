// Turns the user's selection into the ordered list of faults to inject. Controls test the drill
// itself: it must measure no outage for `must-hold`, and an outage for `must-fail`. An observed
// cluster is one that quorate did not build.

import type { Cluster } from '../model/cluster.js'
import { combineProblems, problemError } from '../model/problem.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
import {
  getNodeOutageToleranceMs,
  type HostsState,
  nodesNotReadyRisk,
} from './faults/host-safety.js'
import { bootTimeoutMs } from './faults/power/power-switch.js'
import { chooseFaults, type FaultSelection, type KernelReleases } from './faults/table.js'
import { listSortedZones } from './faults/victims.js'
import { type Placement, planReplicaLosses } from './plan-replica-losses.js'
import { listFaultFindings } from './predict-observed.js'
import type { PlannedFault } from './record.js'
import type { ReplicaLoss } from './replica-losses.js'
import type { Prediction } from './report/drill-report.js'
import {
  restrictMachineLosses,
  type ScheduledFault,
  scheduleFaults,
  withoutNeedlessLosses,
  withReplicaLosses,
} from './schedule-faults.js'

export interface DrillSelection extends FaultSelection {
  /** How often each fault is drilled; controls once. Default 1. */
  repeat?: number
  /** Restricts zone faults to this zone. */
  zone?: string
}

export interface DrillStep {
  spec: FaultSpec
  planned: PlannedFault
  /** For the loss of machines on hosts: the only sets of machines that it may choose. */
  allowedVictims?: string[][]
  /** Set if the fault is aimed at applications. In a lab, it follows replicas to other workers. */
  replicaLoss?: ReplicaLoss
  /** The fault is in the plan only because of `replicaLoss`. */
  isAdded?: boolean
}

export interface DrillPlan {
  steps: DrillStep[]
  leftOut: { id: string; title: string; because: string }[]
  /** On hosts: the faults that run only because they were named, each with its risk. */
  risks: { id: string; because: string }[]
}

/**
 * The recovery time limit in an observed cluster. It exceeds the five minutes by which a default
 * kubelet may delay a container restart.
 */
const observedRecoveryTimeoutMs = 360_000
/**
 * A request that hangs counts as failed only after two seconds, and a balancer sends only some
 * requests to the victim. So a fault must last this much longer than the outage that it is to show.
 */
const seriousOutageMarginMs = 10_000

/**
 * Extends a fault's durations for an observed cluster, which may have default settings. If the
 * predicted outage is unbounded, the fault stays active long enough to show that it is serious.
 */
const withObservedTimeouts = (
  spec: FaultSpec,
  { worstMs, seriousMs = 0 }: Prediction,
): FaultSpec => {
  if (spec.control === 'must-hold') return spec

  const isUnbounded = worstMs === null && !spec.control
  const holdMs = isUnbounded
    ? Math.max(spec.holdMs, seriousMs + seriousOutageMarginMs)
    : spec.holdMs

  return { ...spec, holdMs, expects: { ...spec.expects, redundancyMs: observedRecoveryTimeoutMs } }
}

const withTimeouts = (
  spec: FaultSpec,
  cluster: Cluster,
  isLab: boolean,
  prediction: Prediction,
): FaultSpec => {
  const fault =
    cluster.observed || prediction.unknown ? withObservedTimeouts(spec, prediction) : spec
  if (isLab || spec.mechanism.kind !== 'power') return fault

  // The limit counts from the revert, so it includes the boot.
  return { ...fault, expects: { ...fault.expects, redundancyMs: bootTimeoutMs } }
}

const findRelatedDoctorFindings = (
  spec: FaultSpec,
  cluster: Cluster,
): Pick<PlannedFault, 'findings'> => {
  const findings = listFaultFindings(spec, cluster).map(
    ({ faults: _, outageMs: __, ...finding }) => finding,
  )
  return findings.length > 0 ? { findings } : {}
}

/** Why the predicted outage is too long for a cluster with users. Undefined if it is not. */
const describeLongOutage = (
  spec: FaultSpec,
  cluster: Cluster,
  { worstMs, formula, unknown }: Prediction,
): string | undefined => {
  if (unknown) return 'its outage cannot be predicted'
  if (worstMs === null) return `the outage would last until the revert (${formula})`

  // When an API server exits, kubelets connect to another one immediately, so nodes stay Ready.
  const resetsConnections =
    spec.predicted === 'api-server-killed' || spec.predicted === 'api-server-stopped'
  if (resetsConnections || worstMs < getNodeOutageToleranceMs(cluster)) return undefined

  return `the API can fail for so long that ${nodesNotReadyRisk}`
}

const toPlannedFault = (
  { spec, location, role, round }: ScheduledFault,
  position: number,
  cluster: Cluster,
  prediction: Prediction,
): PlannedFault => ({
  n: position,
  id: spec.id,
  title: [spec.title, ...Object.values(location)].join(': '),
  category: spec.category,
  ...(spec.control ? { control: spec.control } : {}),
  role:
    role ??
    (location.zone === undefined ? (location.machine ?? spec.victim) : `zone ${location.zone}`),
  ...location,
  predicted: prediction,
  ...findRelatedDoctorFindings(spec, cluster),
  repeat: round,
})

/**
 * Plans a drill: first the no-fault control, then the selected faults, with zone faults once
 * for each zone, and at the end the control that must fail. Repetitions run in rounds, so an
 * interrupted drill has covered all faults equally often. With `placement`, it loses replicas of the
 * probed applications. Throws unknown-fault or unknown-zone.
 */
export const planDrill = (
  cluster: Cluster,
  isLab: boolean,
  selection: DrillSelection,
  predict: DrillEnvironment['predict'],
  kernels: KernelReleases = {},
  hostsState: HostsState = {},
  placement?: Placement,
): DrillPlan => {
  const { repeat = 1, zone } = selection
  const zones = listSortedZones(cluster)
  if (zone !== undefined && !zones.includes(zone)) {
    throw problemError('unknown-zone', {
      cluster: cluster.name,
      zone,
      known: zones.join(', ') || 'none',
    })
  }

  const { faults, leftOut, risks, problems } = chooseFaults(cluster, isLab, selection, kernels, {
    ...hostsState,
    describeLongOutage: (spec) => describeLongOutage(spec, cluster, predict(spec).headline),
  })
  if (problems.length > 0) {
    throw combineProblems(problems)
  }

  const roundCount = Math.max(1, repeat)
  const selectedZones = zone === undefined ? zones : [zone]
  const schedule = scheduleFaults(faults, cluster, selectedZones, roundCount)
  const permissions = { localMachines: hostsState.localMachines, loseQuorum: selection.loseQuorum }
  const { allowed, refused } = isLab
    ? { allowed: schedule, refused: [] }
    : restrictMachineLosses(schedule, cluster, permissions)

  const context = { cluster, isLab, selection, hostsState, faults }
  const { chosen = [], impossible = [] } = placement ? planReplicaLosses(context, placement) : {}
  const neededFaults = withoutNeedlessLosses(allowed, cluster, selection)
  const entries = withReplicaLosses(neededFaults, chosen, isLab, roundCount)

  const steps = entries.map((entry, i): DrillStep => {
    const { spec, location: _location, role: _role, round: _round, ...victimChoice } = entry
    const { headline } = predict(spec)

    return {
      spec: withTimeouts(spec, cluster, isLab, headline),
      planned: toPlannedFault(entry, i + 1, cluster, headline),
      ...victimChoice,
    }
  })

  const excluded = leftOut.map(({ fault: { id, title }, because }) => ({ id, title, because }))
  const refusedLosses = [...chosen, ...impossible].flatMap(
    ({ spec: { id, title }, machine, refusal }) =>
      refusal ? [{ id, title, because: `${refusal} (for the replica on ${machine})` }] : [],
  )

  return { steps, risks, leftOut: [...excluded, ...refused, ...refusedLosses] }
}

/** The nodes that a plan turns off for the probed applications, each once. */
export const listReplicaLosses = ({ steps }: DrillPlan): ReplicaLoss[] =>
  steps.flatMap(({ replicaLoss, planned }) =>
    replicaLoss && planned.repeat === 1 ? [replicaLoss] : [],
  )
