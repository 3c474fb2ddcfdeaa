// The probability model behind `quorate advise`: the expected yearly API downtime of a control
// plane topology, from how often machines fail and how long repairs, failovers and reboots take.

import { sum } from '../base/sum.js'

export const yearMs = 365.25 * 86_400_000

/**
 * Each machine works for `failureIntervalMs` on average, is then down for `repairMs`, and does so
 * independently of the others.
 */
export interface MachineReliability {
  failureIntervalMs: number
  repairMs: number
  /** Planned reboots of each machine in a year, one machine at a time. */
  reboots: number
  rebootMs: number
}

/** The API outage when a redundant machine fails or is rebooted. */
export interface Failover {
  failureMs: number
  rebootMs: number
}

export interface ControlPlaneTopology {
  controlPlanes: number
  /** Machines that run only etcd. 0 means that each control plane runs a member. */
  etcdMachines: number
}

/** Expected API downtime per year, by cause. */
export interface Downtime {
  /** Total time waiting for a repair, because too many machines are down to fail over. */
  repairsMs: number
  /** Total time failing over from failed machines. */
  failoversMs: number
  /** Total outage caused by planned reboots. */
  rebootsMs: number
  totalMs: number
}

/** A group of `size` machines that is available while at least `needed` of them are up. */
interface Group {
  size: number
  needed: number
}

const buildQuorumGroup = (size: number): Group => ({ size, needed: Math.floor(size / 2) + 1 })

const listGroups = ({ controlPlanes, etcdMachines }: ControlPlaneTopology): Group[] =>
  etcdMachines === 0
    ? [buildQuorumGroup(controlPlanes)]
    : [{ size: controlPlanes, needed: 1 }, buildQuorumGroup(etcdMachines)]

/** How many machines may be down, whichever they are. */
export const countToleratedFailures = (topology: ControlPlaneTopology): number =>
  Math.min(...listGroups(topology).map(({ size, needed }) => size - needed))

const countCombinations = (total: number, chosen: number): number =>
  chosen === 0 ? 1 : (countCombinations(total - 1, chosen - 1) * total) / chosen

/**
 * The binomial probabilities that 0, 1, ... machines are down, up to the number that the group
 * tolerates.
 */
const listStateProbabilities = ({ size, needed }: Group, downProbability: number): number[] =>
  Array.from(
    { length: size - needed + 1 },
    (_, downCount) =>
      countCombinations(size, downCount) *
      downProbability ** downCount *
      (1 - downProbability) ** (size - downCount),
  )

interface GroupEstimate extends Group {
  availability: number
  failoversPerYear: number
}

const estimateGroup = (
  group: Group,
  { failureIntervalMs, repairMs }: MachineReliability,
): GroupEstimate => {
  const downProbability = repairMs / (failureIntervalMs + repairMs)
  const states = listStateProbabilities(group, downProbability)

  // In the last state, one more failure is not a failover but stops the group.
  const redundantStates = states.slice(0, -1)
  const machinesThatCanFailOver = sum(
    redundantStates.map((probability, downCount) => probability * (group.size - downCount)),
  )

  return {
    ...group,
    availability: sum(states),
    failoversPerYear: (machinesThatCanFailOver * yearMs) / failureIntervalMs,
  }
}

/** The probability that all these groups are available at once. */
const combineAvailability = (groups: readonly GroupEstimate[]): number =>
  groups.reduce((product, group) => product * group.availability, 1)

/**
 * Estimates the yearly API downtime as a long-run average, which is valid for any distribution of
 * failure and repair times. Failover and reboot outages are added as if they never overlapped with
 * other outages, which is accurate while they are short.
 */
export const estimateDowntime = (
  topology: ControlPlaneTopology,
  machines: MachineReliability,
  failover: Failover,
): Downtime => {
  const groups = listGroups(topology).map((group) => estimateGroup(group, machines))
  const availability = combineAvailability(groups)
  const waitingForRepairMs = Math.max(0, 1 - availability) * yearMs

  // A failover adds downtime only while the other groups are available.
  const failoverCounts = groups.map((group) => {
    const otherGroups = groups.filter((other) => other !== group)
    return group.failoversPerYear * combineAvailability(otherGroups)
  })
  const failoversMs = sum(failoverCounts) * Math.min(failover.failureMs, machines.repairMs)

  const rollingRebootOutagesMs = groups.map(({ size, needed }) => {
    const isRedundant = size > needed
    const outageMs = isRedundant
      ? Math.min(failover.rebootMs, machines.rebootMs)
      : machines.rebootMs
    return size * outageMs
  })
  const rebootsMs = availability * machines.reboots * sum(rollingRebootOutagesMs)

  return {
    repairsMs: waitingForRepairMs,
    failoversMs,
    rebootsMs,
    totalMs: Math.min(yearMs, waitingForRepairMs + failoversMs + rebootsMs),
  }
}
