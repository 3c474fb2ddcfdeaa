import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Slot } from '../../src/plan/expand.js'
import { type Change, changeOf, commands, situations } from './changes.js'

/** The phases after which a new machine meets a check. */
const servedBy: Record<string, string[]> = {
  'etcd/members': ['etcd/promote'],
  'etcd/voting': ['etcd/promote'],
  'control-plane/ready': ['control-plane/start'],
  'balancer/running': ['balancer/start'],
  'nodes/ready': ['control-plane/start', 'worker/start'],
  'workload/ready': ['control-plane/start', 'worker/start', 'nodes/uncordon'],
}

/**
 * What must have ended before a step that cannot be rolled back: on all machines, and on its own.
 */
const leaveGuards = ['leave/gate', 'leave/obstacles', 'leave/cordon', 'leave/drain']

const guards: Record<string, { all?: string[]; own?: string[] }> = {
  'leave/drain': { all: ['leave/gate', 'leave/obstacles', 'leave/cordon'] },
  'leave/end': { all: leaveGuards, own: ['leave/turn'] },
  'leave/retire': { all: leaveGuards, own: ['leave/turn', 'leave/end'] },
  'leave/stop': { all: leaveGuards, own: ['leave/turn', 'leave/end', 'leave/retire'] },
  'etcd/retire': { all: ['etcd/promote', 'control-plane/start'] },
  'etcd/remove': { all: ['etcd/retire'] },
  'restore/stop': { all: ['restore/upload', 'machines/reach', 'machines/configure'] },
  'recovery/begin': {},
  'recovery/leave': { all: ['recovery/begin'] },
  'removal/hosted': {},
  'removal/host': { all: ['removal/hosted'] },
  'removal/keys': { all: ['removal/host'] },
}

const pairs = (firsts: readonly Slot[], seconds: (first: Slot) => readonly Slot[]): string[] =>
  firsts.flatMap((first) => seconds(first).map((second) => `${first.id}, ${second.id}`))

/** Each rule returns the steps that break it. */
const rules: Record<string, (change: Change) => string[]> = {
  'no cycle: every step comes after its dependencies, and exists once': ({ slots }) => {
    const places = new Map(slots.map(({ id }, i) => [id, i]))
    return slots
      .filter(
        ({ id, needs }, i) => places.get(id) !== i || needs.some((need) => !(places.get(need) < i)),
      )
      .map(({ id }) => id)
  },

  'no gate waits for work behind it': ({ slots, joining, precedes }) => {
    const ofJoining = slots.filter((slot) => joining.some(({ name }) => name === slot.machine))
    const isAwaited = (gate: Slot, step: Slot): boolean =>
      gate.gate?.some((check) => servedBy[check]?.includes(step.phase)) === true

    return pairs(slots, (gate) =>
      ofJoining.filter((step) => isAwaited(gate, step) && precedes(gate, step)),
    )
  },

  'a machine that serves is interrupted only behind a gate': ({
    cluster,
    slots,
    interrupts,
    precedes,
  }) => {
    const mayServe = ({ machine }: Slot): boolean =>
      cluster.machines.some(({ name, state }) => name === machine && state !== 'impaired')

    const steps = slots.filter((slot) => interrupts.has(slot.id) && mayServe(slot))
    const gates = slots.filter(({ gate }) => gate)

    /** The gate evaluates the cluster after the machines before it. */
    const guardsStep = (gate: Slot, step: Slot): boolean =>
      precedes(gate, step) &&
      !steps.some(
        (other) => other.machine !== step.machine && precedes(gate, other) && precedes(other, step),
      )

    return steps.filter((step) => !gates.some((gate) => guardsStep(gate, step))).map(({ id }) => id)
  },

  'every destructive phase has a list of guards': ({ slots }) =>
    slots.filter(({ risk, phase }) => risk === 'destructive' && !guards[phase]).map(({ id }) => id),

  'nothing is destroyed before its guards': ({ slots, precedes }) =>
    pairs(slots, (step) => {
      const { all = [], own = [] } = guards[step.phase] ?? {}
      const isGuard = ({ phase, machine }: Slot): boolean =>
        all.includes(phase) || (own.includes(phase) && machine === step.machine)
      return slots.filter((guard) => isGuard(guard) && !precedes(guard, step))
    }),

  'a new host starts only after the previous one has left': ({ slots, precedes }) =>
    pairs(
      slots.filter(({ phase }) => phase === 'leave/stop'),
      (stop) =>
        slots.filter(
          (step) => ['lab/boot', 'machines/install'].includes(step.phase) && !precedes(stop, step),
        ),
    ),

  'never two API machines at once': ({ cluster, slots, leaving, interrupts, precedes }) => {
    const withApi = [...cluster.machines, ...leaving].filter(({ roles }) =>
      roles.some((role) => role !== 'worker'),
    )
    const stops = ({ id, phase }: Slot): boolean =>
      interrupts.has(id) || ['leave/end', 'leave/retire', 'leave/stop'].includes(phase)

    const steps = slots.filter(
      (slot) => stops(slot) && withApi.some(({ name }) => name === slot.machine),
    )
    return pairs(steps, (a) =>
      steps.filter((b) => a.machine !== b.machine && !precedes(a, b) && !precedes(b, a)),
    )
  },
}

describe('the plan for every topology, role and state of a machine', () => {
  it.each(commands)('keeps the rules in %s', (command) => {
    const property = fc.property(situations(command), (situation) => {
      const change = changeOf(situation)
      const broken = Object.entries(rules).flatMap(([rule, breakers]) =>
        breakers(change).map((steps) => `${rule}: ${steps}`),
      )

      expect(broken).toEqual([])
    })

    fc.assert(property, { seed: 1, numRuns: 60 })
  })
})
