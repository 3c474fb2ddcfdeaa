import { describe, expect, it } from 'vitest'
import { timings } from '../../src/config/timing.js'
import type { FaultSpec } from '../../src/drill/faults/fault.js'
import { faultTable } from '../../src/drill/faults/table.js'
import { predict, predictFault } from '../../src/drill/predict.js'
import { type Cluster, timingNames } from '../../src/model/cluster.js'
import { example, examples } from './faults/support/examples.js'

const getFault = (id: string): FaultSpec => {
  const spec = faultTable.find((fault) => fault.id === id)
  if (!spec) throw new Error(`no fault ${id}`)
  return spec
}

const predictWorstMs = (id: string, cluster: Cluster): number =>
  predictFault(getFault(id), cluster).headline.worstMs ?? Number.POSITIVE_INFINITY

const stacked: Cluster = { ...example('stacked'), timing: 'fast' }

describe('predictions', () => {
  it('of the profile fast are within its documented limits', () => {
    // This includes 0.1 s for requests that were in flight.
    expect(predictWorstMs('holder-power', stacked)).toBeLessThanOrEqual(500)
    expect(predictWorstMs('keepalived-kill', stacked)).toBeLessThanOrEqual(100)
    expect(predictWorstMs('keepalived-freeze', stacked)).toBeLessThanOrEqual(800)
    expect(predictWorstMs('worker-power', stacked)).toBe(0)
    expect(predictWorstMs('no-fault', stacked)).toBe(0)
  })

  it.each(['holder-reboot', 'control-plane-reboot'])(
    'of %s have two outages only if a control plane is also a balancer',
    (id) => {
      const countOutages = (cluster) => predictFault(getFault(id), cluster).headline.outages

      expect(countOutages(example('pacemaker'))).toBe(2)
      expect(countOutages(stacked)).toBeUndefined()
    },
  )

  it.each([
    ['stacked', 'fast', false],
    ['stacked', 'standard', true],
    ['nginx', 'fast', false],
    ['node-local', 'fast', true],
  ] as const)(
    'of a killed API server include its restart only if the checks can miss it: %s, %s',
    (name, timing, canMissRestart) => {
      const cluster = { ...example(name), timing }
      const killedMs = predictWorstMs('apiserver-kill', cluster)

      if (canMissRestart) expect(killedMs).toBe(predictWorstMs('apiserver-freeze', cluster))
      else expect(killedMs).toBeLessThan(1000)
    },
  )

  it.each(timingNames)('of a stopped API server do not include its restart: %s', (timing) => {
    const cluster = { ...stacked, timing }

    expect(predictWorstMs('apiserver-stop', cluster)).toBe(timings[timing].connectMs)
  })

  it('have no limit without a replacement, and for the control that must fail', () => {
    expect(predictFault(getFault('quorum-lost'), stacked).headline.worstMs).toBeNull()

    const singleBalancer: Cluster = {
      ...stacked,
      machines: stacked.machines.filter((machine) => machine.name !== 'lb-2'),
    }

    expect(predictFault(getFault('holder-power'), singleBalancer).headline.worstMs).toBeNull()
    expect(predict('api-server-frozen', example('single')).worstMs).toBeNull()
  })

  it('for a combined machine include its API server and etcd', () => {
    const combinedRoles: Cluster = { ...example('three-machines'), timing: 'fast' }

    expect(predictWorstMs('holder-power', combinedRoles)).toBeGreaterThan(
      predictWorstMs('holder-power', stacked),
    )
    expect(predictWorstMs('holder-power', combinedRoles)).toBeGreaterThanOrEqual(
      2 * timings.fast.etcd.electionMs,
    )
  })

  it('include the lease takeover for the controllers, and a budget per request class', () => {
    const { headline, budgets } = predictFault(getFault('controller-manager-kill'), stacked)

    expect(headline).toMatchObject({ probe: 'new connection', worstMs: 0 })
    expect(budgets['controller-manager at work']).toBeGreaterThanOrEqual(
      timings.fast.lease.durationMs,
    )
    expect(predictFault(getFault('rogue-virtual-ip'), stacked).budgets['API server directly']).toBe(
      0,
    )
    expect(
      predictFault(getFault('control-plane-power'), stacked).budgets['Service from a pod'],
    ).toBe(predictWorstMs('control-plane-power', stacked))
    expect(
      predictFault(getFault('apiserver-freeze'), stacked).budgets['HTTP/2 with ping'],
    ).toBeNull()
  })

  it('are plain JSON with a formula, for every fault, cluster and profile', () => {
    for (const cluster of examples.values()) {
      for (const timing of timingNames) {
        for (const fault of faultTable.filter(({ requires }) => requires.isMet(cluster))) {
          const prediction = predictFault(fault, { ...cluster, timing })
          expect(JSON.parse(JSON.stringify(prediction))).toEqual(prediction)
          expect(prediction.headline.formula).not.toMatch(/NaN|Infinity|undefined/)
        }
      }
    }
  })
})
