import { type Cluster, type MachineSpec, sameMachine } from '../model/cluster.js'
import type { Lane, Risk } from '../model/plan.js'
import type { Need, Phase, Rollout, Stage } from './phases.js'

/** A phase on one machine, or on the whole cluster. Whether it is already done is not known yet. */
export interface Slot {
  /** `phase` or `phase/machine`. */
  id: string
  phase: string
  stage: string
  title: string
  machine?: string
  needs: string[]
  /** Additional dependencies if a rollout changes the machines in batches. */
  needsIfChanging?: string[]
  /** Additional dependencies on the nodes that run in a cluster in service. */
  needsIfRunning?: string[]
  /** See `Phase`. */
  follows?: Need[]
  lane: Lane
  risk: Risk
  awaits: boolean
  /**
   * How it changes a cluster in service. `from` is the first of the phases that a machine runs
   * together.
   */
  rollout?: Rollout & { from: string }
  /** Checks of a gate, which must hold. */
  gate?: readonly string[]
}

/** What the steps of a run depend on, apart from the cluster. */
export interface Circumstances {
  /** Machines that get no steps. */
  leftOut?: readonly MachineSpec[]
  /** The cluster returns to an older minor version. */
  isDowngrade?: boolean
}

const machinesOf = (
  { on }: Phase,
  cluster: Cluster,
  { leftOut = [] }: Circumstances,
): (string | undefined)[] =>
  on === 'cluster'
    ? [undefined]
    : on(cluster).flatMap((machine) =>
        leftOut.some((other) => sameMachine(machine, other)) ? [] : [machine.name],
      )

const needsOf = (
  { id, needs, needsInDowngrade = needs }: Phase,
  stages: readonly Stage[],
  { isDowngrade }: Circumstances,
): Need[] => [
  ...(isDowngrade ? needsInDowngrade : needs),
  ...stages.flatMap(({ delays }) => delays?.[id] ?? []),
]

/**
 * Phases that depend on each other on the same machine are rolled out together: a machine completes
 * all of them before the next one starts.
 */
const firstOf = (phase: Phase, phases: ReadonlyMap<string, Phase>): string => {
  const before = phase.needs
    .map((need) => (need.of === 'same' ? phases.get(need.phase) : undefined))
    .find((one) => one?.rollout)
  return before ? firstOf(before, phases) : phase.id
}

const slotId = (phase: string, machine: string | undefined): string =>
  machine === undefined ? phase : `${phase}/${machine}`

/**
 * Creates the steps for all phases and machines of one cluster, ordered by their dependencies.
 * Ignores dependencies on phases that do not apply to this cluster or machine. Throws if there is a
 * cycle.
 */
export const expand = (
  cluster: Cluster,
  stages: readonly Stage[],
  circumstances: Circumstances = {},
): Slot[] => {
  const applied = stages.flatMap((stage) =>
    stage.phases
      .filter((phase) => phase.applies?.(cluster) ?? true)
      .map((phase) => ({
        stage,
        phase: { ...phase, needs: needsOf(phase, stages, circumstances) },
      })),
  )

  const phases = new Map(applied.map(({ phase }) => [phase.id, phase]))
  const placed = new Map(
    applied.map(({ phase }) => [phase.id, machinesOf(phase, cluster, circumstances)]),
  )

  const slots = applied.flatMap(({ stage, phase }) =>
    (placed.get(phase.id) ?? []).map((machine): Slot => {
      const slotsOf = (need: Need): string[] => {
        const on = placed.get(need.phase) ?? []
        const own = placed.get(phase.id) ?? []
        if (need.of === 'previous') {
          return own
            .slice(0, own.indexOf(machine))
            .slice(-1)
            .map((m) => slotId(need.phase, m))
        }

        if (need.of === 'same') return on.includes(machine) ? [slotId(need.phase, machine)] : []

        return on.map((m) => slotId(need.phase, m))
      }

      const needs = phase.needs
        .filter((need) => need.of !== 'changing' && need.of !== 'running')
        .flatMap(slotsOf)
      const needsIfChanging = phase.needs
        .filter((need) => need.of === 'changing')
        .map((need) => need.phase)
      const needsIfRunning = phase.needs
        .filter((need) => need.of === 'running')
        .map((need) => need.phase)

      const base = {
        id: slotId(phase.id, machine),
        phase: phase.id,
        stage: stage.id,
        title: phase.title,
        needs,
        lane: phase.lane,
        risk: phase.risk,
        awaits: phase.awaits,
        ...(needsIfChanging.length > 0 ? { needsIfChanging } : {}),
        ...(needsIfRunning.length > 0 ? { needsIfRunning } : {}),
        ...(phase.follows ? { follows: phase.follows } : {}),
        ...(phase.rollout ? { rollout: { ...phase.rollout, from: firstOf(phase, phases) } } : {}),
      }

      return machine === undefined ? base : { ...base, machine }
    }),
  )

  return inOrder(slots)
}

/**
 * Kahn's algorithm. Independent steps keep their order, so the result is stable. O(steps +
 * dependencies).
 */
export const inOrder = <T extends { id: string; needs: readonly string[] }>(
  slots: readonly T[],
): T[] => {
  const open = new Map(slots.map((slot) => [slot.id, slot.needs.length]))
  const waiting = new Map<string, T[]>()
  for (const slot of slots) {
    for (const need of slot.needs) {
      if (!open.has(need)) throw new Error(`step ${slot.id} needs ${need}, which does not exist`)
      const list = waiting.get(need)
      if (list) list.push(slot)
      else waiting.set(need, [slot])
    }
  }

  const ready = slots.filter((slot) => slot.needs.length === 0)
  const ordered: T[] = []
  for (let at = 0; at < ready.length; at++) {
    const slot = ready[at] as T
    ordered.push(slot)
    for (const next of waiting.get(slot.id) ?? []) {
      const left = (open.get(next.id) ?? 0) - 1
      open.set(next.id, left)
      if (left === 0) ready.push(next)
    }
  }

  if (ordered.length < slots.length) {
    const stuck = slots.filter((slot) => !ordered.includes(slot)).map((slot) => slot.id)
    throw new Error(`steps wait for each other: ${stuck.join(', ')}`)
  }

  return ordered
}
