import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Slot } from '../../src/plan/expand.js'
import { type Change, commands, planSituation, situations } from './support/changes.js'

/** The phases after which a new machine passes a check. */
const servedBy: Record<string, string[]> = {
  'etcd/members': ['etcd/promote'],
  'etcd/voting': ['etcd/promote'],
  'control-plane/ready': ['control-plane/start'],
  'balancer/running': ['balancer/start'],
  'nodes/ready': ['control-plane/start', 'worker/start'],
  'workload/ready': ['control-plane/start', 'worker/start', 'nodes/uncordon'],
}

/** The phases that guard every destructive step of a machine removal. */
const leaveGuards = ['leave/gate', 'leave/obstacles', 'leave/cordon', 'leave/drain']

/** The phases that must finish before a step that cannot be rolled back. */
const guards: Record<string, { allMachines?: string[]; sameMachine?: string[] }> = {
  'leave/drain': { allMachines: ['leave/gate', 'leave/obstacles', 'leave/cordon'] },
  'leave/end': { allMachines: leaveGuards, sameMachine: ['leave/turn'] },
  'leave/retire': { allMachines: leaveGuards, sameMachine: ['leave/turn', 'leave/end'] },
  'leave/stop': {
    allMachines: leaveGuards,
    sameMachine: ['leave/turn', 'leave/end', 'leave/retire'],
  },
  'etcd/retire': { allMachines: ['etcd/promote', 'control-plane/start'] },
  'etcd/remove': { allMachines: ['etcd/retire'] },
  'restore/stop': { allMachines: ['restore/upload', 'machines/reach', 'machines/configure'] },
  'recovery/begin': {},
  'recovery/leave': { allMachines: ['recovery/begin'] },
  'removal/hosted': {},
  'removal/host': { allMachines: ['removal/hosted'] },
  'removal/keys': { allMachines: ['removal/host'] },
}

const describePairs = (
  firsts: readonly Slot[],
  seconds: (first: Slot) => readonly Slot[],
): string[] =>
  firsts.flatMap((first) => seconds(first).map((second) => `${first.id}, ${second.id}`))

/** Each rule returns the steps that break it. */
const rules: Record<string, (change: Change) => string[]> = {
  'no cycle: every step comes after its dependencies, and exists once': ({ slots }) => {
    const positions = new Map(slots.map(({ id }, i) => [id, i]))
    return slots
      .filter(
        ({ id, needs }, i) =>
          positions.get(id) !== i || needs.some((need) => !(positions.get(need) < i)),
      )
      .map(({ id }) => id)
  },

  'no gate waits for work behind it': ({ slots, joining, precedes }) => {
    const joiningSteps = slots.filter((slot) => joining.some(({ name }) => name === slot.machine))
    const isAwaited = (gate: Slot, step: Slot): boolean =>
      gate.gate?.some((check) => servedBy[check]?.includes(step.phase)) === true

    return describePairs(slots, (gate) =>
      joiningSteps.filter((step) => isAwaited(gate, step) && precedes(gate, step)),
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
    describePairs(slots, (step) => {
      const { allMachines = [], sameMachine = [] } = guards[step.phase] ?? {}
      const isGuard = ({ phase, machine }: Slot): boolean =>
        allMachines.includes(phase) || (sameMachine.includes(phase) && machine === step.machine)
      return slots.filter((guard) => isGuard(guard) && !precedes(guard, step))
    }),

  'a new host starts only after the previous one has left': ({ slots, precedes }) =>
    describePairs(
      slots.filter(({ phase }) => phase === 'leave/stop'),
      (stop) =>
        slots.filter(
          (step) => ['lab/boot', 'machines/install'].includes(step.phase) && !precedes(stop, step),
        ),
    ),

  'never two API machines at once': ({ cluster, slots, leaving, interrupts, precedes }) => {
    const apiMachines = [...cluster.machines, ...leaving].filter(({ roles }) =>
      roles.some((role) => role !== 'worker'),
    )
    const stopsMachine = ({ id, phase }: Slot): boolean =>
      interrupts.has(id) || ['leave/end', 'leave/retire', 'leave/stop'].includes(phase)

    const steps = slots.filter(
      (slot) => stopsMachine(slot) && apiMachines.some(({ name }) => name === slot.machine),
    )
    return describePairs(steps, (a) =>
      steps.filter((b) => a.machine !== b.machine && !precedes(a, b) && !precedes(b, a)),
    )
  },
}

describe('the plan for every topology, role and state of a machine', () => {
  it.each(commands)('follows the rules in %s', (command) => {
    const property = fc.property(situations(command), (situation) => {
      const change = planSituation(situation)
      const violations = Object.entries(rules).flatMap(([rule, findViolations]) =>
        findViolations(change).map((steps) => `${rule}: ${steps}`),
      )

      expect(violations).toEqual([])
    })

    fc.assert(property, { seed: 1, numRuns: 60 })
  })
})
