// Puts the selected faults in order, and says which machines each of them may take.

import type { Cluster } from '../model/cluster.js'
import type { FaultSpec } from './faults/fault.js'
import {
  type FaultLocation,
  findLossRefusal,
  isMachineLoss,
  type LossPermissions,
  listVictimSets,
} from './faults/machine-loss.js'
import type { DrillPlan, DrillSelection, DrillStep } from './plan-drill.js'
import { type PlannedReplicaLoss, workerPowerId } from './plan-replica-losses.js'

export interface ScheduledFault extends Omit<DrillStep, 'planned'> {
  location: FaultLocation
  /** Replaces the role that follows from the fault and its location. */
  role?: string
  round: number
}

const listLocations = (
  { victim }: FaultSpec,
  cluster: Cluster,
  zones: readonly string[],
): FaultLocation[] => {
  if (victim === 'zone') return zones.map((zone) => ({ zone }))
  if (victim === 'each machine in turn') {
    return cluster.machines.map(({ name }) => ({ machine: name }))
  }
  return [{}]
}

export const scheduleFaults = (
  faults: readonly FaultSpec[],
  cluster: Cluster,
  zones: readonly string[],
  roundCount: number,
): ScheduledFault[] => {
  const scheduleRound = (specs: readonly FaultSpec[], round: number): ScheduledFault[] =>
    specs.flatMap((spec) =>
      listLocations(spec, cluster, zones).map((location) => ({ spec, location, round })),
    )

  const openingControls = faults.filter((fault) => fault.control === 'must-hold')
  const regularFaults = faults.filter((fault) => fault.control === undefined)
  const closingControls = faults.filter((fault) => fault.control === 'must-fail')
  const rounds = Array.from({ length: roundCount }, (_, i) => scheduleRound(regularFaults, i + 1))

  return [
    ...scheduleRound(openingControls, 1),
    ...rounds.flat(),
    ...scheduleRound(closingControls, 1),
  ]
}

/** Limits each loss of machines to those that may be lost, and leaves it out if there are none. */
export const restrictMachineLosses = (
  schedule: readonly ScheduledFault[],
  cluster: Cluster,
  permissions: LossPermissions,
): { allowed: ScheduledFault[]; refused: DrillPlan['leftOut'] } => {
  const allowed: ScheduledFault[] = []
  const refused: DrillPlan['leftOut'] = []

  for (const entry of schedule) {
    const { spec, location, round } = entry
    if (!isMachineLoss(spec)) {
      allowed.push(entry)
      continue
    }

    const victimSets = listVictimSets(spec, cluster, location)
    const refusals = victimSets.map((victims) => findLossRefusal(victims, cluster, permissions))
    const allowedVictims = victimSets.filter((_, i) => refusals[i] === undefined)

    if (allowedVictims.length > 0) {
      allowed.push({ ...entry, allowedVictims })
    } else if (round === 1) {
      refused.push({
        id: spec.id,
        title: spec.title,
        because: refusals[0] ?? 'no machine has its role',
      })
    }
  }

  return { allowed, refused }
}

/** Drops the loss of each single machine that is lost with its zone, or is outside of `--zone`. */
export const withoutNeedlessLosses = (
  schedule: readonly ScheduledFault[],
  cluster: Cluster,
  { only = [], zone: selectedZone }: DrillSelection,
): ScheduledFault[] => {
  const lostZones = schedule
    .filter(({ spec }) => spec.id === 'zone-power')
    .map(({ location }) => location.zone)

  return schedule.filter(({ spec, location }) => {
    const machine = cluster.machines.find(({ name }) => name === location.machine)
    if (!machine) return true
    if (selectedZone !== undefined && machine.zone !== selectedZone) return false

    return only.includes(spec.id) || !lostZones.includes(machine.zone)
  })
}

/** Aims `worker-power` at the first of these workers, and adds the other losses to each round. */
export const withReplicaLosses = (
  schedule: readonly ScheduledFault[],
  losses: readonly PlannedReplicaLoss[],
  isLab: boolean,
  roundCount: number,
): ScheduledFault[] => {
  const isWorkerLoss = ({ spec }: { spec: FaultSpec }): boolean => spec.id === workerPowerId
  const firstWorkerLoss = losses.find(isWorkerLoss)
  const replacement = schedule.some(isWorkerLoss) ? firstWorkerLoss : undefined

  const toEntries = (loss: PlannedReplicaLoss, round: number): ScheduledFault[] => {
    const { spec, machine, applications, refusal } = loss
    if (refusal) return []

    // Reports take faults with the same id and role for repetitions.
    const needsOwnRole = isWorkerLoss(loss) && loss !== firstWorkerLoss
    const entry: ScheduledFault = {
      spec,
      round,
      location: isWorkerLoss(loss) ? {} : { machine },
      ...(needsOwnRole ? { role: `worker of ${applications[0]}` } : {}),
      ...(isLab ? {} : { allowedVictims: [[machine]] }),
      replicaLoss: { machine, applications },
      isAdded: loss !== replacement,
    }
    return [entry]
  }

  const rounds = Array.from({ length: roundCount }, (_, i) => i + 1)
  const addedEntries = rounds.flatMap((round) =>
    losses.filter((loss) => loss !== replacement).flatMap((loss) => toEntries(loss, round)),
  )
  const aimedSchedule = schedule.flatMap((entry) =>
    replacement && isWorkerLoss(entry) ? toEntries(replacement, entry.round) : [entry],
  )

  const getRank = ({ spec, round }: ScheduledFault): number =>
    spec.control === 'must-fail' ? roundCount + 1 : round
  return [...aimedSchedule, ...addedEntries].sort((a, b) => getRank(a) - getRank(b))
}
