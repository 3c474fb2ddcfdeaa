export const yearMs = 365.25 * 86_400_000

/**
 * Each machine works for `failureIntervalMs` on average, is then down for `repairMs`, and does so
 * independently of the others.
 */
export interface Machines {
  failureIntervalMs: number
  repairMs: number
  /** Planned reboots of each machine in a year, one machine at a time. */
  reboots: number
  rebootMs: number
}

/** The outage of the API when a machine that has a replacement fails, or is rebooted. */
export interface Failover {
  failureMs: number
  rebootMs: number
}

export interface Shape {
  controlPlanes: number
  /** Machines that run only etcd. 0 means that each control plane runs a member. */
  etcdMachines: number
}

/** Expected time without the API in a year. */
export interface Downtime {
  /** Too many machines are down at once. */
  repairsMs: number
  failoversMs: number
  rebootsMs: number
  totalMs: number
}

/** Machines of which `needed` must work. */
interface Group {
  size: number
  needed: number
}

const majority = (size: number): Group => ({ size, needed: Math.floor(size / 2) + 1 })

const groupsOf = ({ controlPlanes, etcdMachines }: Shape): Group[] =>
  etcdMachines === 0
    ? [majority(controlPlanes)]
    : [{ size: controlPlanes, needed: 1 }, majority(etcdMachines)]

/** How many machines may be down, whichever they are. */
export const toleratedBy = (shape: Shape): number =>
  Math.min(...groupsOf(shape).map(({ size, needed }) => size - needed))

const choose = (n: number, k: number): number => (k === 0 ? 1 : (choose(n - 1, k - 1) * n) / k)

/** The binomial probabilities that 0, 1, ... machines are down, as far as the group still works. */
const workingStates = ({ size, needed }: Group, down: number): number[] =>
  Array.from(
    { length: size - needed + 1 },
    (_, k) => choose(size, k) * down ** k * (1 - down) ** (size - k),
  )

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

/**
 * The long-run average, which holds for any distribution of the times. Outages of failovers and
 * reboots are added as if they never overlapped with others, which is exact while they are short.
 */
export const downtimeOf = (shape: Shape, machines: Machines, failover: Failover): Downtime => {
  const { failureIntervalMs, repairMs } = machines
  const down = repairMs / (failureIntervalMs + repairMs)
  const groups = groupsOf(shape).map((group) => {
    const states = workingStates(group, down)
    // In the last state, one more failure is not a failover but stops the group.
    const failing = sum(states.slice(0, -1).map((probability, k) => probability * (group.size - k)))
    return { ...group, works: sum(states), failoversInYear: (failing * yearMs) / failureIntervalMs }
  })

  const othersWork = (own?: Group): number =>
    groups.reduce((all, group) => (group === own ? all : all * group.works), 1)

  const repairsMs = Math.max(0, 1 - othersWork()) * yearMs
  const failoversMs =
    sum(groups.map((group) => group.failoversInYear * othersWork(group))) *
    Math.min(failover.failureMs, repairMs)
  const eachRebootMs = ({ size, needed }: Group): number =>
    size > needed ? Math.min(failover.rebootMs, machines.rebootMs) : machines.rebootMs

  const rebootsMs =
    othersWork() * machines.reboots * sum(groups.map((group) => group.size * eachRebootMs(group)))
  return {
    repairsMs,
    failoversMs,
    rebootsMs,
    totalMs: Math.min(yearMs, repairsMs + failoversMs + rebootsMs),
  }
}
