import { describe, expect, it } from 'vitest'
import type { CheckResult } from '../../../src/model/check.js'
import { findWaivedChecks } from '../../../src/operate/change/waived-checks.js'
import { expandStages } from '../../../src/plan/expand.js'
import { rebootStages } from '../../../src/plan/reboot-phases.js'
import { planRollout } from '../../../src/plan/rollout.js'
import { demo } from '../../support/demo.js'
import { failingCheck } from '../support/baseline.js'

/** The gate of each machine, in the order in which the machines restart. */
const planGates = (checks: CheckResult[], { holders = ['lb-1'], ...state } = {}) => {
  const slots = expandStages(demo, rebootStages(new Set(demo.machines.map(({ name }) => name))))
  const { batches } = planRollout(demo, slots, {
    interrupts: new Set(slots.map(({ id }) => id)),
    impaired: [],
    leaders: holders,
    replacesEndpoint: false,
    etcdRoleChanges: [],
    waivedChecks: findWaivedChecks(demo, checks, holders),
    ...state,
  })

  return Object.fromEntries(batches.map(({ machines, gate }) => [machines.join(), gate]))
}

const fullGate = planGates([])['lb-1']
const listWaived = (gate: string[]): string[] => fullGate.filter((id) => !gate.includes(id))
const endpointDown = failingCheck('endpoint/answers')

describe('while the endpoint serves', () => {
  it('a broken balancer changes first, and the other machines wait until it has recovered', () => {
    const gates = planGates([failingCheck('virtual-ip/standby', 'lb-2')], { leaders: ['lb-2'] })
    const [[first, gate], ...others] = Object.entries(gates)

    expect([first, listWaived(gate)]).toEqual(['lb-2', ['virtual-ip/standby']])
    expect(others.flatMap(([, otherGate]) => listWaived(otherGate))).toEqual([])
  })

  it('the only holder of the virtual IP waits for a standby', () => {
    expect(planGates([failingCheck('virtual-ip/standby', 'lb-1', 'lb-2')])['lb-1']).toEqual(
      fullGate,
    )
  })

  it('two holders can be changed', () => {
    const gates = planGates([failingCheck('virtual-ip/one-holder', 'lb-2')], {
      holders: ['lb-1', 'lb-2'],
    })

    expect(listWaived(gates['lb-1'])).toEqual(['virtual-ip/one-holder'])
  })

  it('an unknown result waives nothing', () => {
    const unknown = { ...failingCheck('balancer/running', 'lb-2'), verdict: 'Unknown' as const }

    expect(planGates([unknown])).toEqual(planGates([]))
  })
})

describe('while the endpoint is down', () => {
  it('the machines behind it still wait for etcd and the API servers, and workers for all', () => {
    const gates = planGates([endpointDown, failingCheck('control-plane/ready', 'cp-2', 'cp-3')])

    for (const name of ['lb-1', 'lb-2', 'cp-1']) {
      expect(gates[name]).not.toContain('endpoint/answers')
      expect(gates[name]).toEqual(expect.arrayContaining(['etcd/members', 'control-plane/ready']))
    }
    expect(gates['w-1']).toEqual(fullGate)
  })

  it('an etcd member waits for its peers, but not for API servers that are all down', () => {
    const gates = planGates([
      endpointDown,
      failingCheck('control-plane/ready', 'cp-1', 'cp-2', 'cp-3'),
    ])

    expect(gates['cp-1']).toContain('etcd/members')
    expect(gates['cp-1']).not.toContain('control-plane/ready')
  })

  it('a broken control plane changes before the balancers, and a broken worker after them', () => {
    const gates = planGates([endpointDown], { impaired: ['w-2', 'cp-3'] })

    expect(Object.keys(gates)).toEqual(['cp-3', 'lb-2', 'cp-1', 'cp-2', 'lb-1', 'w-2', 'w-1'])
  })

  it('a downgrade still changes the workers before the control planes', () => {
    const gates = planGates([endpointDown], { nodesFirst: true, versionChange: 'downgrade' })

    expect(Object.keys(gates)).toEqual(['lb-2', 'lb-1', 'w-1', 'w-2', 'cp-1', 'cp-2', 'cp-3'])
  })
})
