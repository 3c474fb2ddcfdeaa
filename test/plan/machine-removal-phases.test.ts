import { expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { expandStages } from '../../src/plan/expand.js'
import {
  buildMachineRemovalStage,
  listChecksWithoutEndpoint,
} from '../../src/plan/machine-removal-phases.js'
import { planRollout } from '../../src/plan/rollout.js'
import { bootstrap } from './support/bootstrap.js'

it('removes machines before the others delete their routes, and checks the others only after that', () => {
  const fullCluster = defaultCluster()
  const leaving = fullCluster.machines.filter((machine) => ['cp-3', 'w-2'].includes(machine.name))
  const cluster = {
    ...fullCluster,
    machines: fullCluster.machines.filter((machine) => !leaving.includes(machine)),
  }
  const slots = expandStages(cluster, [buildMachineRemovalStage(cluster, leaving), ...bootstrap])
  const interrupts = new Set(['machines/configure/cp-1', 'machines/configure/lb-1'])

  const { slots: ordered } = planRollout(cluster, slots, {
    interrupts,
    impaired: [],
    leaders: [],
    replacesEndpoint: false,
    etcdRoleChanges: [],
  })

  const findPosition = (id: string): number => ordered.findIndex((slot) => slot.id === id)
  const removalSteps = [
    'leave/gate',
    'leave/cordon/cp-3',
    'leave/drain/w-2',
    'leave/end/cp-3',
    'leave/retire/cp-3',
    'leave/stop/cp-3',
  ]

  const rolloutSteps = [
    'gate/nodes/drain/lb-1',
    'machines/install/lb-1',
    'gate/nodes/drain/cp-1',
    'machines/install/cp-1',
  ]

  const positions = [...removalSteps, ...rolloutSteps].map(findPosition)
  expect(positions).not.toContain(-1)
  expect(positions).toEqual([...positions].sort((a, b) => a - b))
  expect(findPosition('leave/retire/w-2')).toBe(-1)
  // If the pods of one machine cannot move, no other machine is cordoned either.
  expect(slots.find((slot) => slot.id === 'leave/cordon/cp-3')?.needs).toEqual([
    'leave/obstacles/cp-3',
    'leave/obstacles/w-2',
  ])
})

it('removes one machine after another, and checks the remaining ones before each', () => {
  const fullCluster = defaultCluster()
  const leaving = fullCluster.machines.filter((machine) =>
    ['cp-2', 'cp-3', 'w-2'].includes(machine.name),
  )
  const cluster = {
    ...fullCluster,
    machines: fullCluster.machines.filter((machine) => !leaving.includes(machine)),
  }
  const slots = expandStages(cluster, [buildMachineRemovalStage(cluster, leaving)])

  const listNeeds = (id: string): string[] => slots.find((slot) => slot.id === id)?.needs ?? []
  const dependsOn = (id: string, otherId: string): boolean =>
    listNeeds(id).some((need) => need === otherId || dependsOn(need, otherId))

  for (const [name, next] of [
    ['cp-2', 'cp-3'],
    ['cp-3', 'w-2'],
  ]) {
    expect(dependsOn(`leave/turn/${next}`, `leave/stop/${name}`)).toBe(true)
    expect(dependsOn(`leave/end/${next}`, `leave/turn/${next}`)).toBe(true)
  }

  expect(dependsOn('leave/end/cp-2', 'leave/turn/cp-2')).toBe(true)
})

it('lets only a load balancer leave while the endpoint is down, if another can take over', () => {
  const listChecks = (...names: string[]) =>
    listChecksWithoutEndpoint(defaultCluster().machines.filter(({ name }) => names.includes(name)))

  expect(listChecks('lb-1')).not.toContain('endpoint/answers')
  expect(listChecks('lb-1')).toContain('virtual-ip/standby')
  expect(listChecks('lb-1', 'w-1')).toContain('endpoint/answers')
})
