import { describe, expect, it } from 'vitest'
import { timings } from '../../src/config/timing.js'
import type { FaultSpec } from '../../src/drill/faults/fault.js'
import { faultTable } from '../../src/drill/faults/table.js'
import { predict, predictFault } from '../../src/drill/predict.js'
import { type Cluster, timingNames } from '../../src/model/cluster.js'
import { example, examples } from './faults/support/examples.js'

const spec = (id: string): FaultSpec => {
  const found = faultTable.find((fault) => fault.id === id)
  if (!found) throw new Error(`no fault ${id}`)
  return found
}

const worst = (id: string, cluster: Cluster): number =>
  predictFault(spec(id), cluster).headline.worstMs ?? Number.POSITIVE_INFINITY

const stacked: Cluster = { ...example('stacked'), timing: 'fast' }

describe('predictions', () => {
  it('of the profile fast are within its documented limits', () => {
    // This includes 0.1 s for requests that were in flight.
    expect(worst('holder-power', stacked)).toBeLessThanOrEqual(500)
    expect(worst('keepalived-kill', stacked)).toBeLessThanOrEqual(100)
    expect(worst('keepalived-freeze', stacked)).toBeLessThanOrEqual(800)
    expect(worst('worker-power', stacked)).toBe(0)
    expect(worst('no-fault', stacked)).toBe(0)
  })

  it('have no limit without a replacement, and for the control that must fail', () => {
    expect(predictFault(spec('quorum-lost'), stacked).headline.worstMs).toBeNull()

    const alone: Cluster = {
      ...stacked,
      machines: stacked.machines.filter((machine) => machine.name !== 'lb-2'),
    }

    expect(predictFault(spec('holder-power'), alone).headline.worstMs).toBeNull()
    expect(predict('api-server-frozen', example('single')).worstMs).toBeNull()
  })

  it('for a combined machine include its API server and etcd', () => {
    const together: Cluster = { ...example('three-machines'), timing: 'fast' }
    expect(worst('holder-power', together)).toBeGreaterThan(worst('holder-power', stacked))
    expect(worst('holder-power', together)).toBeGreaterThanOrEqual(2 * timings.fast.etcd.electionMs)
  })

  it('apply the takeover of leases to the controllers, and contain their class', () => {
    const { headline, budgets } = predictFault(spec('controller-manager-kill'), stacked)
    expect(headline).toMatchObject({ probe: 'new connection', worstMs: 0 })
    expect(budgets['controller-manager at work']).toBeGreaterThanOrEqual(
      timings.fast.lease.durationMs,
    )
    expect(predictFault(spec('rogue-virtual-ip'), stacked).budgets['API server directly']).toBe(0)
    expect(predictFault(spec('control-plane-power'), stacked).budgets['Service from a pod']).toBe(
      worst('control-plane-power', stacked),
    )
    expect(predictFault(spec('apiserver-freeze'), stacked).budgets['HTTP/2 with ping']).toBeNull()
  })

  it('are plain JSON with a formula, for every fault, cluster and profile', () => {
    for (const cluster of examples.values()) {
      for (const timing of timingNames) {
        for (const fault of faultTable.filter(({ requires }) => requires.isMet(cluster))) {
          const told = predictFault(fault, { ...cluster, timing })
          expect(JSON.parse(JSON.stringify(told))).toEqual(told)
          expect(told.headline.formula).not.toMatch(/NaN|Infinity|undefined/)
        }
      }
    }
  })
})
