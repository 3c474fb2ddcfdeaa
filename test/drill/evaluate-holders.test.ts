import { describe, expect, it } from 'vitest'
import { evaluateVipHolders } from '../../src/drill/evaluate-holders.js'
import { planDrill } from '../../src/drill/plan-drill.js'
import { predictFault } from '../../src/drill/predict.js'
import { MachineClock } from '../../src/drill/probes/samplers/clock.js'
import { AddressOwnership } from '../../src/drill/probes/samplers/owners.js'
import type { FaultReport } from '../../src/drill/report/drill-report.js'
import { evaluateFault } from '../../src/drill/report/verdict.js'
import { formatHolderOverlaps } from '../../src/drill/report/virtual-ip.js'
import type { Cluster } from '../../src/model/cluster.js'
import { example } from './faults/support/examples.js'

const moments = { plannedMs: 0, brokenMs: 1000, healedMs: 6000, toMs: 8000, redundancyBackMs: 9000 }
const endMs = 9100

/** The heartbeat lines of a sampler, 20 per second. */
const buildHeartbeats = (fromMs: number, toMs: number, hasAddress: 0 | 1): string[] =>
  Array.from(
    { length: Math.floor((toMs - fromMs) / 50) },
    (_, i) => `. ${fromMs + 50 * (i + 1)} ${hasAddress}`,
  )

const losesAt = (ms: number): string[] => [
  'hello 0',
  '+ 0',
  ...buildHeartbeats(0, ms, 1),
  `- ${ms}`,
  ...buildHeartbeats(ms, endMs, 0),
]

const gainsAt = (ms: number): string[] => [
  'hello 0',
  '- 0',
  ...buildHeartbeats(0, ms, 0),
  `+ ${ms}`,
  ...buildHeartbeats(ms, endMs, 1),
]

const idle = ['hello 0', '- 0', ...buildHeartbeats(0, endMs, 0)]

const evaluateSamplerOutput = (lines: Record<string, string[]>) => {
  const machines = Object.entries(lines).map(([label, machineLines]) => {
    const ownership = new AddressOwnership()
    for (const line of machineLines) ownership.line(line, new MachineClock(true, 0))

    const unseen = [...ownership.unseen, { fromMs: ownership.knownMs, toMs: endMs }].map(
      (interval) => ({
        ...interval,
        label,
      }),
    )

    return { held: ownership.intervals(label), unseen }
  })

  const [owners, unseen] = [
    machines.flatMap((machine) => machine.held),
    machines.flatMap((machine) => machine.unseen),
  ]

  return evaluateVipHolders({ mayHold: Object.keys(lines), owners, moments, oneHolder: { unseen } })
}

/** Evaluates a passing fault with these overrides. Returns the verdict, then the reason kinds. */
const evaluateWith = (overrides: Partial<FaultReport>, headline: object = {}) => {
  const { verdict, reasons } = evaluateFault({
    predicted: { probe: 'new connection', worstMs: null, formula: '' },
    measured: [
      { probe: 'new connection', total: 100, failed: 0, voided: 0, spanMs: 0, ...headline },
    ],
    times: { plannedMs: 0, effectiveMs: 1000, healedMs: 6000 },
    effectProof: { proven: true },
    undoProof: { proven: true },
    safety: { verdict: 'valid' },
    redundancy: { back: true },
    ...overrides,
  } as FaultReport)

  return [verdict, ...reasons.map(({ kind }) => kind)]
}

const evaluateLines = (lines: Record<string, string[]>) =>
  evaluateWith({ virtualIp: evaluateSamplerOutput(lines) })

describe('a single holder under a partition', () => {
  it('is proven if one releases the address before the next takes it', () => {
    const lines = { a: losesAt(3000), b: gainsAt(3120), c: idle }
    expect(evaluateSamplerOutput(lines)).toEqual({ gapMs: 120, splitMs: 0, possibleSplitMs: 0 })
    expect(evaluateLines(lines)).toEqual(['pass'])
  })

  it('fails with an overlap that is shorter than the time between two reports', () => {
    expect(evaluateLines({ a: losesAt(3012), b: gainsAt(3010), c: idle })).toEqual([
      'fail',
      'virtual-ip-split',
    ])
  })

  it('fails with a second holder after clients have recovered, while the partition heals', () => {
    const c = [
      'hello 0',
      '- 0',
      ...buildHeartbeats(0, 8500, 0),
      '+ 8510',
      '- 8520',
      ...buildHeartbeats(8550, endMs, 0),
    ]
    expect(evaluateLines({ a: losesAt(3000), b: gainsAt(4000), c })).toEqual([
      'fail',
      'virtual-ip-split',
    ])
  })

  it.each([
    ['never reports', []],
    ['stops reporting', idle.slice(0, 100)],
    [
      'loses its session for a second',
      [
        'hello 0',
        '- 0',
        ...buildHeartbeats(0, 5000, 0),
        'hello 6000',
        '- 6001',
        ...buildHeartbeats(6000, endMs, 0),
      ],
    ],
  ])('is not proven if a balancer %s', (_, c) => {
    expect(evaluateLines({ a: losesAt(3000), b: gainsAt(4000), c })).toEqual([
      'not-evaluated',
      'virtual-ip-unknown',
    ])
  })

  it('is not proven if the sampler of the next holder stalled during the move', () => {
    const b = [
      'hello 0',
      '- 0',
      ...buildHeartbeats(0, 2500, 0),
      '+ 3400',
      ...buildHeartbeats(3400, endMs, 1),
    ]
    expect(evaluateSamplerOutput({ a: losesAt(3000), b, c: idle })).toMatchObject({
      splitMs: 0,
      possibleSplitMs: 500,
    })
  })
})

it('reports how long a holder kept the address after its thaw', () => {
  const owners = [
    { label: 'a', fromMs: 0, toMs: 6250 },
    { label: 'b', fromMs: 5000, toMs: endMs },
  ]

  const virtualIp = evaluateVipHolders({
    mayHold: ['a', 'b'],
    owners,
    moments,
    thawSeen: true,
    splitExpected: true,
  })

  expect(evaluateWith({ virtualIp })).toEqual(['pass'])
  expect(
    formatHolderOverlaps([{ id: 'holder-freeze', effectProof: { proven: true }, virtualIp }]),
  ).toEqual(['on two machines for 0.25 s after the thaw: holder-freeze'])
})

it('fails if the address moves or vanishes while no balancer can do better', () => {
  const verdictWith = (...owners) =>
    evaluateWith({
      virtualIp: evaluateVipHolders({ mayHold: ['a', 'b'], owners, moments, holderStays: true }),
    })

  const untilMs = moments.brokenMs + 500
  expect(verdictWith({ label: 'a', fromMs: 0, toMs: endMs })).toEqual(['pass'])
  expect(verdictWith({ label: 'a', fromMs: 0, toMs: untilMs })).toEqual(['fail', 'virtual-ip-left'])
  expect(
    verdictWith(
      { label: 'a', fromMs: 0, toMs: untilMs },
      { label: 'b', fromMs: untilMs, toMs: endMs },
    ),
  ).toEqual(['fail', 'virtual-ip-left'])
})

it('expects no holder without a majority, and the service back after the revert', () => {
  const fault = (gapMs: number) => ({
    apiExpected: 'unreachable' as const,
    virtualIp: { gapMs, splitMs: 0, possibleSplitMs: 0 },
  })

  expect(evaluateWith(fault(5000), { failed: 50, returnedMs: 7000 })).toEqual(['pass'])
  expect(evaluateWith(fault(5000), { failed: 50 })).toEqual(['fail', 'service-never-returned'])
  expect(evaluateWith(fault(0))).toEqual(['fail', 'virtual-ip-kept'])
})

it('limits each run of failures if short outages repeat by design', () => {
  const predicted = { probe: 'new connection', worstMs: 500, formula: '' }

  const failures = (longestMs: number) => ({
    failed: 11,
    spanMs: 5000,
    longestMs,
    returnedMs: 5900,
    uncertaintyMs: 20,
  })

  expect(evaluateWith({ predicted: { ...predicted, repeats: true } }, failures(30))).toEqual([
    'pass',
  ])
  expect(evaluateWith({ predicted: { ...predicted, repeats: true } }, failures(900))).toEqual([
    'fail',
    'outage-over-budget',
  ])
  expect(
    evaluateWith(
      { predicted: { ...predicted, repeats: true } },
      { ...failures(30), returnedMs: 6010 },
    ),
  ).toEqual(['pass'])
  expect(evaluateWith({ predicted }, failures(30))).toEqual(['fail', 'outage-over-budget'])
})

describe('the faults of a cluster', () => {
  const keepalived = example('three-machines')
  const pacemaker: Cluster = { ...keepalived, balancer: 'haproxy-pacemaker' }

  const buildPlan = (cluster: Cluster, lab: boolean, select = {}) => {
    const { steps, leftOut } = planDrill(cluster, lab, select, (spec) =>
      predictFault(spec, cluster),
    )
    const specs = steps.map(({ spec }) => spec)

    return {
      specs,
      ids: specs.map(({ id }) => id),
      skipReasons: Object.fromEntries(leftOut.map(({ id, because }) => [id, because])),
    }
  }

  it('are those of its own manager', () => {
    const listAllFaultIds = (cluster: Cluster) =>
      Object.keys(buildPlan(cluster, true).skipReasons).concat(buildPlan(cluster, true).ids)

    expect(listAllFaultIds(keepalived).join()).not.toMatch(/corosync|pacemaker/)
    expect(listAllFaultIds(pacemaker).join()).not.toMatch(/keepalived|vrrp/)
    expect(buildPlan(pacemaker, true, { profile: 'quick' }).ids).toContain('pacemaker-stop')
    expect(
      buildPlan(keepalived, true, { only: ['corosync-kill'] }).skipReasons['corosync-kill'],
    ).toContain('Pacemaker')
  })

  it('require a single holder under every partition, and last until the address has moved', () => {
    const slow: Cluster = { ...pacemaker, timing: 'wide-area' }
    const cuts = buildPlan(slow, true, { only: ['network'] }).specs.filter(
      ({ control, id }) => !control && id !== 'rogue-virtual-ip',
    )

    const moveMs = Math.max(
      ...cuts
        .filter(({ id }) => id === 'corosync-holder-cut')
        .map((cut) => predictFault(cut, slow).headline.worstMs ?? 0),
    )

    expect(cuts.map(({ id }) => id)).toEqual(
      expect.arrayContaining([
        'holder-isolated',
        'holder-deaf',
        'corosync-pair-cut',
        'control-plane-mute',
      ]),
    )

    for (const { id, expects, holdMs } of cuts) {
      expect([expects.oneHolder, expects.causesTwoHolders], id).toEqual([true, undefined])
      expect(holdMs, id).toBeGreaterThan(moveMs)
    }

    expect(buildPlan(keepalived, true).specs.filter(({ expects }) => expects.oneHolder)).toEqual([])
  })

  it('allow a second holder with keepalived only until a balancer that is cut off has noticed', () => {
    const getExpectations = (cluster: Cluster, id: string) =>
      buildPlan(cluster, true).specs.find((spec) => spec.id === id).expects

    for (const id of ['control-plane-isolated', 'control-plane-deaf', 'control-plane-mute']) {
      expect(getExpectations(example('stacked'), id), id).toEqual({})

      const { splitLimitMs, ...others } = getExpectations(keepalived, id)
      expect(others, id).toEqual({})

      const verdictAfter = (splitMs: number) => {
        const owners = [
          { label: 'a', fromMs: 0, toMs: endMs },
          { label: 'b', fromMs: moments.brokenMs, toMs: moments.brokenMs + splitMs },
        ]

        return evaluateWith({
          virtualIp: evaluateVipHolders({ mayHold: ['a', 'b'], owners, moments, splitLimitMs }),
        })
      }

      expect(verdictAfter(1500), id).toEqual(['pass'])
      expect(verdictAfter(moments.healedMs - moments.brokenMs), id).toEqual([
        'fail',
        'virtual-ip-split',
      ])
    }
  })

  it('include an outage by design only on request', () => {
    expect(
      buildPlan(pacemaker, false, { only: ['network'] }).skipReasons['corosync-all-cut'],
    ).toContain('until the revert')
    expect(buildPlan(pacemaker, false, { only: ['corosync-all-cut'] }).ids).toContain(
      'corosync-all-cut',
    )
  })

  it('include those that cut the holder off, with every manager', () => {
    for (const cluster of [keepalived, pacemaker]) {
      expect(buildPlan(cluster, true).ids).toEqual(
        expect.arrayContaining(['holder-deaf', 'holder-without-servers']),
      )
    }
  })

  it('take each machine in turn if there are no zones', () => {
    const zoneless = {
      ...keepalived,
      machines: keepalived.machines.map(({ zone: _, ...machine }) => machine),
    }

    expect(buildPlan(zoneless, true).ids.filter((id) => id === 'machine-power')).toHaveLength(
      zoneless.machines.length,
    )
    expect(buildPlan(keepalived, true).ids).not.toContain('machine-power')
  })
})

it('limits the number and the length of outages if a fault can cause several', () => {
  const evaluateOutages = (outages, ...failing: [number, number][]) => {
    const segments = failing.map(([fromMs, toMs]) => ({ fromMs, toMs, kind: 'failing' }))
    const timeline = { lanes: [{ group: 'probe', name: 'new connection', segments }] }
    const longestMs = Math.max(...failing.map(([from, to]) => to - from))
    const returnedMs = failing.at(-1)[1]

    const measured = {
      failed: 3,
      spanMs: returnedMs - failing[0][0],
      longestMs,
      returnedMs,
      uncertaintyMs: 20,
    }

    return evaluateWith(
      { timeline, predicted: { probe: 'new connection', worstMs: 1000, formula: '', outages } },
      measured,
    )[0]
  }

  expect(evaluateOutages(2, [0, 200], [600, 800], [5000, 5200])).toBe('pass')
  expect(evaluateOutages(undefined, [0, 200], [600, 800], [5000, 5200])).toBe('fail')
  expect(evaluateOutages(2, [0, 200], [2500, 2700], [5000, 5200])).toBe('fail')
  expect(evaluateOutages(2, [0, 200], [3000, 4500])).toBe('fail')
  // The revert is at 6,000 ms. A single outage must end before it.
  expect(evaluateOutages(2, [5100, 5900])).toBe('pass')
  expect(evaluateOutages(2, [5500, 6100])).toBe('fail')
})

it('evaluates IPv6 by the prediction for IPv4', () => {
  const verdictWith = (ipv6Result: object) => {
    const result = {
      total: 100,
      voided: 0,
      failed: 0,
      spanMs: 0,
      longestMs: 0,
      uncertaintyMs: 20,
      errors: {},
    }

    const measured = [
      { ...result, probe: 'new connection' },
      { ...result, probe: 'new connection, IPv6', ...ipv6Result },
    ]

    return evaluateWith({
      measured,
      predicted: { probe: 'new connection', worstMs: 1000, formula: '' },
    })
  }

  expect(verdictWith({ failed: 3, spanMs: 900, returnedMs: 2000 })).toEqual(['pass'])
  expect(verdictWith({ failed: 9, spanMs: 2000, returnedMs: 3000 })).toEqual([
    'fail',
    'outage-over-budget',
  ])
  expect(verdictWith({ failed: 9, spanMs: 900 })).toEqual(['fail', 'service-never-returned'])
  expect(verdictWith({ total: 0 })).toEqual(['not-evaluated', 'too-few-samples'])
})
