import { expect, it } from 'vitest'
import { takeoverStage } from '../../../src/features/takeover/plan.js'
import { expandStages, type Slot } from '../../../src/plan/expand.js'
import { planRollout } from '../../../src/plan/rollout.js'
import { bootstrap } from '../../plan/bootstrap.js'
import { adopted } from './clusters.js'

const names = adopted.machines.map(({ name }) => name)
const nothing = { machines: [], releasesPort: false }

const before = (all: readonly Slot[], id: string, found = new Set<string>()): Set<string> => {
  for (const need of all.find((slot) => slot.id === id).needs) {
    if (!found.has(need)) before(all, need, found.add(need))
  }
  return found
}

const ordered = (cluster, needs): Slot[] => {
  const interrupts = new Set(names.map((name) => `machines/configure/${name}`))
  const slots = expandStages(cluster, [takeoverStage({ ...nothing, ...needs }), ...bootstrap])
  return planRollout(cluster, slots, {
    interrupts,
    impaired: [],
    leaders: [],
    replacesEndpoint: false,
    movedMembers: [],
  }).slots
}

it('changes no machine before its files are set aside', () => {
  const slots = ordered(adopted, { machines: names })
  for (const { id, machine } of slots.filter(
    ({ awaits, stage }) => !awaits && stage !== 'takeover',
  )) {
    if (machine) expect(before(slots, id), id).toContain(`takeover/files/${machine}`)
  }
})

it('hands the load balancers over after all uploads, and before any other program restarts', () => {
  const slots = ordered(adopted, { machines: names })
  for (const name of names) {
    expect(before(slots, 'takeover/balancers')).toContain(`machines/upload/${name}`)
    expect(before(slots, `machines/configure/${name}`)).toContain('takeover/balancers')
  }
})

it('changes a node only after the pods of the previous one are Ready again', () => {
  const slots = ordered(adopted, { machines: names })
  expect(before(slots, 'takeover/pods/cp-1')).toContain('control-plane/start/cp-1')
  expect(before(slots, 'machines/configure/cp-2')).toContain('takeover/pods/cp-1')
  expect(before(slots, 'machines/configure/w-2')).toContain('takeover/pods/w-1')
})

it('starts a new load balancer only when the API server beside it has released the port', () => {
  const machines = adopted.machines.map((machine) =>
    machine.name === 'cp-1' ? { ...machine, roles: [...machine.roles, 'balancer'] } : machine,
  )

  const waits = (releasesPort: boolean) =>
    before(ordered({ ...adopted, machines }, { releasesPort }), 'balancer/start/cp-1').has(
      'control-plane/start/cp-1',
    )

  expect([waits(true), waits(false)]).toEqual([true, false])
})

it('adds no step and no dependency to any other cluster', () => {
  expect(expandStages(adopted, [takeoverStage(nothing), ...bootstrap])).toEqual(
    expandStages(adopted, bootstrap),
  )
})

it('gives a running API server its new names before any load balancer leads to it', () => {
  const slots = ordered(adopted, { renamed: ['cp-1'] })
  const starts = slots.filter(({ phase }) => phase === 'balancer/start')
  expect(starts).not.toEqual([])
  for (const { id } of starts) expect(before(slots, id), id).toContain('takeover/names/cp-1')
})
