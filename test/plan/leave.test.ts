import { expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { expandStages } from '../../src/plan/expand.js'
import { buildMachineRemovalStage } from '../../src/plan/machine-removal-phases.js'
import { planRollout } from '../../src/plan/rollout.js'
import { bootstrap } from './bootstrap.js'

it('removes machines before the others delete their routes, and checks the others only after that', () => {
  const all = defaultCluster()
  const previous = all.machines.filter((machine) => ['cp-3', 'w-2'].includes(machine.name))
  const cluster = {
    ...all,
    machines: all.machines.filter((machine) => !previous.includes(machine)),
  }
  const slots = expandStages(cluster, [buildMachineRemovalStage(cluster, previous), ...bootstrap])
  const interrupts = new Set(['machines/configure/cp-1', 'machines/configure/lb-1'])

  const { slots: ordered } = planRollout(cluster, slots, {
    interrupts,
    impaired: [],
    leaders: [],
    replacesEndpoint: false,
    movedMembers: [],
  })

  const at = (id: string): number => ordered.findIndex((one) => one.id === id)
  const steps = [
    'leave/gate',
    'leave/cordon/cp-3',
    'leave/drain/w-2',
    'leave/end/cp-3',
    'leave/retire/cp-3',
    'leave/stop/cp-3',
  ]

  const then = [
    'gate/nodes/drain/lb-1',
    'machines/install/lb-1',
    'gate/nodes/drain/cp-1',
    'machines/install/cp-1',
  ]

  const places = [...steps, ...then].map(at)
  expect(places).not.toContain(-1)
  expect(places).toEqual([...places].sort((a, b) => a - b))
  expect(at('leave/retire/w-2')).toBe(-1)
  // If the pods of one machine cannot move, no other machine is cordoned either.
  expect(slots.find((slot) => slot.id === 'leave/cordon/cp-3')?.needs).toEqual([
    'leave/obstacles/cp-3',
    'leave/obstacles/w-2',
  ])
})

it('removes one machine after another, and checks the remaining ones before each', () => {
  const all = defaultCluster()
  const previous = all.machines.filter((machine) => ['cp-2', 'cp-3', 'w-2'].includes(machine.name))
  const cluster = {
    ...all,
    machines: all.machines.filter((machine) => !previous.includes(machine)),
  }
  const slots = expandStages(cluster, [buildMachineRemovalStage(cluster, previous)])

  const needsOf = (id: string): string[] => slots.find((slot) => slot.id === id)?.needs ?? []
  const before = (id: string, other: string): boolean =>
    needsOf(id).some((need) => need === other || before(need, other))

  for (const [name, next] of [
    ['cp-2', 'cp-3'],
    ['cp-3', 'w-2'],
  ]) {
    expect(before(`leave/turn/${next}`, `leave/stop/${name}`)).toBe(true)
    expect(before(`leave/end/${next}`, `leave/turn/${next}`)).toBe(true)
  }

  expect(before('leave/end/cp-2', 'leave/turn/cp-2')).toBe(true)
})
