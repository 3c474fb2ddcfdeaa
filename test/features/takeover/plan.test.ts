import { expect, it } from 'vitest'
import { takeoverStage } from '../../../src/features/takeover/plan.js'
import { expandStages, type Slot } from '../../../src/plan/expand.js'
import { planRollout } from '../../../src/plan/rollout.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { adopted } from './support/clusters.js'

const names = adopted.machines.map(({ name }) => name)
const noNeeds = { machines: [], releasesPort: false }

const findPrerequisites = (
  slots: readonly Slot[],
  id: string,
  prerequisites = new Set<string>(),
): Set<string> => {
  for (const need of slots.find((slot) => slot.id === id).needs) {
    if (!prerequisites.has(need)) findPrerequisites(slots, need, prerequisites.add(need))
  }
  return prerequisites
}

const planSlots = (cluster, needs): Slot[] => {
  const interrupts = new Set(names.map((name) => `machines/configure/${name}`))
  const slots = expandStages(cluster, [takeoverStage({ ...noNeeds, ...needs }), ...bootstrap])
  return planRollout(cluster, slots, {
    interrupts,
    impaired: [],
    leaders: [],
    replacesEndpoint: false,
    etcdRoleChanges: [],
  }).slots
}

it('changes no machine before its files are set aside', () => {
  const slots = planSlots(adopted, { machines: names })

  for (const { id, machine } of slots.filter(
    ({ awaits, stage }) => !awaits && stage !== 'takeover',
  )) {
    if (machine) expect(findPrerequisites(slots, id), id).toContain(`takeover/files/${machine}`)
  }
})

it('hands the load balancers over after all uploads, and before any other component restarts', () => {
  const slots = planSlots(adopted, { machines: names })

  for (const name of names) {
    expect(findPrerequisites(slots, 'takeover/balancers')).toContain(`machines/upload/${name}`)
    expect(findPrerequisites(slots, `machines/configure/${name}`)).toContain('takeover/balancers')
  }
})

it('changes a node only after the pods of the previous one are Ready again', () => {
  const slots = planSlots(adopted, { machines: names })

  expect(findPrerequisites(slots, 'takeover/pods/cp-1')).toContain('control-plane/start/cp-1')
  expect(findPrerequisites(slots, 'machines/configure/cp-2')).toContain('takeover/pods/cp-1')
  expect(findPrerequisites(slots, 'machines/configure/w-2')).toContain('takeover/pods/w-1')
})

it('starts a new load balancer only when the API server beside it has released the port', () => {
  const machines = adopted.machines.map((machine) =>
    machine.name === 'cp-1' ? { ...machine, roles: [...machine.roles, 'balancer'] } : machine,
  )

  const waits = (releasesPort: boolean) =>
    findPrerequisites(
      planSlots({ ...adopted, machines }, { releasesPort }),
      'balancer/start/cp-1',
    ).has('control-plane/start/cp-1')

  expect([waits(true), waits(false)]).toEqual([true, false])
})

it('adds no step and no dependency to any other cluster', () => {
  expect(expandStages(adopted, [takeoverStage(noNeeds), ...bootstrap])).toEqual(
    expandStages(adopted, bootstrap),
  )
})

it('gives a running API server its new names before any load balancer routes to it', () => {
  const slots = planSlots(adopted, { renamed: ['cp-1'] })
  const starts = slots.filter(({ phase }) => phase === 'balancer/start')

  expect(starts).not.toEqual([])
  for (const { id } of starts) {
    expect(findPrerequisites(slots, id), id).toContain('takeover/names/cp-1')
  }
})
