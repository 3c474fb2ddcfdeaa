import { until } from '../base/until.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { findVictims } from './faults/victims.js'
import type { DrillStep } from './plan-drill.js'
import type { Measurement } from './probes/measurement.js'

const roleTimeoutMs = 15_000

/**
 * Finds the machines that a fault affects. A role may just be moving to another machine, and
 * samples may be late under CPU contention, so the search is repeated. Empty if no machine with the
 * role was found in time.
 */
export const chooseVictims = async (
  cluster: Cluster,
  measurement: Measurement,
  { spec, planned, allowedVictims }: DrillStep,
  random: () => number,
  signal: AbortSignal,
): Promise<MachineSpec[]> => {
  const allowedNames = allowedVictims?.flat()
  const candidates = cluster.machines.filter(({ name }) => allowedNames?.includes(name) ?? true)
  const allowedCluster = { ...cluster, machines: candidates }

  const poll = async (): Promise<MachineSpec[] | undefined> => {
    const roles = await measurement.roles()
    const zoneOrMachine = planned.zone ?? planned.machine
    const { machines } = findVictims(spec.victim, allowedCluster, roles, random, zoneOrMachine)

    const isDone = machines.length > 0 || spec.victim === 'nothing' || signal.aborted
    return isDone ? machines : undefined
  }

  return until(
    {
      waitsFor: `a machine to have the role ${spec.victim}`,
      everyMs: 200,
      withinMs: roleTimeoutMs,
    },
    poll,
    () => [],
  )
}
