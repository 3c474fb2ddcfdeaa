import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  findOutageWindows,
  getLatencyPercentiles,
  measureClassesAndMachines,
  measureSeries,
  withOneRetry,
} from '../../../src/drill/probes/measure.js'
import { isVoid, type Sample, type Series } from '../../../src/drill/probes/samples.js'
import {
  buildIntervalLane,
  buildOwnerLanes,
  buildProbeLane,
} from '../../../src/drill/probes/timeline.js'

/** Samples at 50 Hz from time 0. `getFailure` returns the reason of a failure. */
const buildSeries = (
  count: number,
  getFailure: (atMs: number) => string | undefined,
  overrides: Partial<Series> = {},
): Series => ({
  probe: 'new connection',
  intervalMs: 20,
  ownDelayMs: 2,
  samples: Array.from({ length: count }, (_, i) => {
    const reason = getFailure(i * 20)
    return {
      atMs: i * 20,
      tookMs: 5,
      ok: reason === undefined,
      ...(reason === undefined ? {} : { why: reason }),
    }
  }),
  ...overrides,
})

const phases = { fromMs: 0, brokenMs: 1000, healedMs: 4000, toMs: 6000 }
const measureFault = (series: Series) => measureSeries(series, phases)[0]

describe('measure', () => {
  it('measures an outage from its first failure to the next success', () => {
    const result = measureFault(
      buildSeries(300, (timeMs) =>
        timeMs >= 1500 && timeMs < 2200 ? 'connect refused' : undefined,
      ),
    )

    expect(result).toMatchObject({
      longestMs: 700,
      spanMs: 700,
      count: 1,
      failed: 35,
      total: 150,
      voided: 0,
      returnedMs: 2205,
    })
    expect(result?.errors).toEqual({ 'connect refused': 35 })
    expect(result?.uncertaintyMs).toBe(22)
  })

  it('distinguishes many failed requests from one long outage', () => {
    const result = measureFault(
      buildSeries(300, (timeMs) =>
        timeMs >= 1500 && timeMs < 3000 && (timeMs / 20) % 3 === 0 ? 'answer reset' : undefined,
      ),
    )

    // 75, 78, ... 147: separate failures, all in one outage.
    expect(result).toMatchObject({ longestMs: 20, count: 1, spanMs: 1460 })
  })

  it('separates outages with enough successes between them', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs === 1500 || timeMs === 2000 ? 'TLS reset' : undefined,
    )

    expect(measureFault(series)).toMatchObject({ count: 2, longestMs: 20, spanMs: 520, failed: 2 })
  })

  it('assigns an outage during the revert to the fault, and later ones to the revert', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs >= 3900 && timeMs < 4300
        ? 'connect timeout'
        : timeMs >= 5000 && timeMs < 5100
          ? 'answer reset'
          : undefined,
    )

    const [faultResult, undoResult] = measureSeries(series, phases)
    expect(faultResult).toMatchObject({ longestMs: 400, returnedMs: 4305 })
    expect(undoResult).toMatchObject({ probe: 'new connection (undo)', longestMs: 100, failed: 5 })
  })

  it('counts requests that the revert interrupted', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs >= 1000 && timeMs < 1300
        ? 'TLS timeout'
        : timeMs >= 3960 && timeMs < 4100
          ? 'answer reset'
          : undefined,
    )

    const samples = series.samples.map((sample) => ({ ...sample, tookMs: sample.ok ? 60 : 80 }))
    const [faultResult, undoResult] = measureSeries({ ...series, samples }, phases)
    expect(faultResult).toMatchObject({ spanMs: 300, failed: 15 })
    expect(undoResult).toMatchObject({ probe: 'new connection (undo)', failed: 7 })
  })

  it('ignores void samples within an outage', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs >= 1500 && timeMs < 2200 ? 'connect refused' : undefined,
    )
    const samples = series.samples.map((sample) =>
      sample.atMs >= 1600 && sample.atMs < 2000 ? { ...sample, void: true as const } : sample,
    )

    expect(measureFault({ ...series, samples })).toMatchObject({ spanMs: 700, voided: 0 })

    const outside = series.samples.map((sample) =>
      sample.atMs >= 3000 && sample.atMs < 3100 ? { ...sample, void: true as const } : sample,
    )
    expect(measureFault({ ...series, samples: outside })).toMatchObject({ voided: 5 })
  })

  it('counts a request that succeeded only because of the revert as a recovery by it', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs >= 1000 && timeMs < 3000 ? 'answer timeout' : undefined,
    )
    // Due while the fault was active, with a timeout long enough to succeed after it.
    const samples = series.samples.map((sample) =>
      sample.atMs >= 3000 && sample.atMs < 4100
        ? { ...sample, tookMs: 4100 - sample.atMs }
        : sample,
    )

    const [faultResult, undoResult] = measureSeries({ ...series, samples }, phases)
    expect(faultResult).toMatchObject({ spanMs: 2000, returnedMs: 4100 })
    expect(undoResult).toBeUndefined()
  })

  describe('with slow responses, and a second outage just before the revert', () => {
    const buildOverloadedSeries = (secondOutageEndMs: number): Series => {
      const series = buildSeries(300, (timeMs) =>
        (timeMs >= 1000 && timeMs < 3700) || (timeMs >= 3960 && timeMs < secondOutageEndMs)
          ? 'answer timeout'
          : undefined,
      )

      return { ...series, samples: series.samples.map((sample) => ({ ...sample, tookMs: 500 })) }
    }

    it('finds the recovery after that outage', () => {
      expect(measureSeries(buildOverloadedSeries(4100), phases)).toMatchObject([
        { count: 2, spanMs: 3100, returnedMs: 4600 },
      ])
    })

    it('has no recovery if that outage does not end', () => {
      const result = measureFault(buildOverloadedSeries(phases.toMs))

      expect(result).toMatchObject({ count: 2, spanMs: 5000 })
      expect(result.returnedMs).toBeUndefined()
    })
  })

  it('finds a recovery whenever the last requests succeed', () => {
    const periods = fc.array(
      fc.record({
        ok: fc.boolean(),
        requests: fc.integer({ min: 1, max: 12 }),
        tookMs: fc.integer({ min: 1, max: 800 }),
      }),
      { minLength: 20, size: 'small' },
    )

    const property = fc.property(periods, (drawnPeriods) => {
      const outcomes = drawnPeriods.flatMap(({ requests, ...outcome }) =>
        Array(requests).fill(outcome),
      )

      // The drawn outcomes begin 0.8 s before the revert, and last for at most 2 s.
      const series = buildSeries(300, () => undefined)
      const samples = series.samples.map((sample, index) =>
        index >= 160 && index < 260 ? { ...sample, ...outcomes[index - 160] } : sample,
      )

      for (const { failed, returnedMs } of measureSeries({ ...series, samples }, phases)) {
        expect(returnedMs !== undefined).toBe(failed > 0)
      }
    })

    fc.assert(property, { numRuns: 1000 })
  })

  it('has no recovery if there was none', () => {
    const result = measureFault(
      buildSeries(300, (timeMs) => (timeMs >= 2000 ? 'connect timeout' : undefined)),
    )

    expect(result?.returnedMs).toBeUndefined()
    expect(result?.longestMs).toBe(4000)
  })

  it('includes requests that were running when the fault started, and no earlier ones', () => {
    const series = buildSeries(300, () => undefined)
    const samples = series.samples.map((sample) =>
      sample.atMs === 980
        ? { ...sample, ok: false, why: 'answer reset', tookMs: 30 }
        : sample.atMs === 500
          ? { ...sample, ok: false, why: 'HTTP 500' }
          : sample,
    )

    expect(measureFault({ ...series, samples })).toMatchObject({
      failed: 1,
      errors: { 'answer reset': 1 },
      longestMs: 20,
    })
  })

  it('draws no conclusions from void samples', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs >= 2000 && timeMs < 2500 ? 'TLS timeout' : undefined,
    )
    const samples = series.samples.map(
      (sample): Sample => (sample.ok ? sample : { ...sample, void: true }),
    )

    expect(measureFault({ ...series, samples })).toMatchObject({
      failed: 0,
      longestMs: 0,
      voided: 25,
      total: 225 - 100,
    })
  })

  it('voids a sample only if the stall can explain its result', () => {
    expect(isVoid(15, 30, 20)).toBe(false)
    expect(isVoid(25, 30, 20)).toBe(true)
    expect(isVoid(25, 2000, 20)).toBe(false)
    expect(isVoid(400, 2000, 20)).toBe(true)
    // Servers on other computers do not share the stall.
    expect([
      isVoid(400, 2000, 20, true),
      isVoid(100, 150, 20, true),
      isVoid(1500, 2000, 20, true),
    ]).toEqual([false, false, true])
  })

  it('counts a retry only if it succeeded', () => {
    const series = buildSeries(300, (timeMs) =>
      timeMs >= 1500 && timeMs < 2000 ? 'connect refused' : undefined,
    )
    const samples = series.samples.map((sample) =>
      sample.ok ? sample : { ...sample, retryOk: sample.atMs >= 1600 },
    )

    expect(measureFault(withOneRetry({ ...series, samples }))).toMatchObject({
      probe: 'new connection, one retry',
      failed: 5,
      longestMs: 100,
    })
  })

  it('contains the server of a class with several', () => {
    expect(
      measureFault(
        buildSeries(300, () => undefined, { probe: 'API server directly', server: 'cp-2' }),
      )?.probe,
    ).toBe('API server directly: cp-2')
  })

  it('uses the worst machine that the fault did not affect directly', () => {
    const failBetween = (fromMs: number, toMs: number) => (timeMs: number) =>
      timeMs >= fromMs && timeMs < toMs ? 'connect timeout' : undefined

    const direct = { probe: 'API server directly' }
    const rows = measureClassesAndMachines(
      [
        buildSeries(300, failBetween(1500, 1600)),
        buildSeries(300, failBetween(1100, 4000), { ...direct, server: 'cp-1' }),
        buildSeries(300, failBetween(1500, 1700), { ...direct, server: 'cp-2' }),
        buildSeries(300, failBetween(1500, 1560), { ...direct, server: 'cp-3' }),
        buildSeries(0, () => undefined, { ...direct, server: 'cp-4' }),
      ],
      phases,
      { victims: ['cp-1'], budgets: { 'API server directly': 300, 'new connection': null } },
    )

    expect(rows.map((row) => [row.probe, row.spanMs, row.budgetMs])).toEqual([
      ['new connection', 100, undefined],
      ['new connection, one retry', 100, undefined],
      ['API server directly', 200, 300],
      ['API server directly: cp-1', 2900, undefined],
      ['API server directly: cp-2', 200, undefined],
      ['API server directly: cp-3', 60, undefined],
      ['API server directly: cp-4', 0, undefined],
    ])

    const allBroken = measureClassesAndMachines(
      [buildSeries(300, () => undefined, { ...direct, server: 'cp-1' })],
      phases,
      {
        victims: ['cp-1'],
        budgets: {},
      },
    )

    expect(allBroken.map((row) => row.probe)).toEqual([
      'API server directly',
      'API server directly: cp-1',
    ])
  })

  it('returns latencies before, during and after the fault, by nearest rank, only of successes', () => {
    const samples = Array.from({ length: 100 }, (_, i) => ({
      atMs: i,
      tookMs: i + 1,
      ok: i < 99,
      ...(i < 99 ? {} : { why: 'x' }),
    }))

    expect(getLatencyPercentiles(samples)).toEqual({ p50: 50, p95: 95, p99: 99 })
    expect(getLatencyPercentiles([])).toEqual({ p50: null, p95: null, p99: null })
  })

  it('measures any single outage with an error of at most one interval', () => {
    fc.assert(
      fc.property(
        fc.double({ min: 0, max: 20, noNaN: true }),
        fc.double({ min: 1100, max: 1900, noNaN: true }),
        fc.double({ min: 25, max: 1500, noNaN: true }),
        (phase, from, length) => {
          const series = buildSeries(300, () => undefined)
          const samples = series.samples.map(({ tookMs, atMs }) => {
            const timeMs = atMs + phase
            return { atMs: timeMs, tookMs, ok: timeMs < from || timeMs >= from + length, why: 'x' }
          })
          const result = measureFault({ ...series, samples })

          expect(Math.abs((result?.longestMs ?? 0) - length)).toBeLessThanOrEqual(20.001)
        },
      ),
    )
  })

  it('assigns every failed sample to exactly one outage', () => {
    fc.assert(
      fc.property(fc.array(fc.boolean(), { maxLength: 120 }), (oks) => {
        const samples = oks.map((ok, i) => ({ atMs: i * 20, tookMs: 1, ok }))
        const windows = findOutageWindows(samples)
        expect(windows.reduce((sum, window) => sum + window.failed, 0)).toBe(
          oks.filter((ok) => !ok).length,
        )

        for (const [i, window] of windows.entries()) {
          const next = windows[i + 1]
          if (next) {
            expect(next.fromMs - (window.toMs ?? Number.POSITIVE_INFINITY)).toBeGreaterThanOrEqual(
              5 * 20,
            )
          }
        }
      }),
    )
  })
})

describe('lanes', () => {
  it('combine neighbours of one kind, and show failures as points', () => {
    const lane = buildProbeLane(
      buildSeries(50, (timeMs) => (timeMs >= 200 && timeMs < 400 ? 'connect refused' : undefined)),
      0,
      1000,
    )

    expect(lane.segments).toEqual([
      { fromMs: 0, toMs: 200, kind: 'ok' },
      { fromMs: 200, toMs: 400, kind: 'failing' },
      { fromMs: 400, toMs: 1000, kind: 'ok' },
    ])
    expect(lane.points).toHaveLength(10)
  })

  it('have a gap without samples', () => {
    const series = buildSeries(50, () => undefined)
    const lane = buildProbeLane(
      {
        ...series,
        samples: series.samples.filter((sample) => sample.atMs < 300 || sample.atMs >= 600),
      },
      0,
      1000,
    )

    expect(lane.segments.length).toBeGreaterThan(1)
  })

  it('exist for each machine that may have the address, and for each that had it', () => {
    const owners = [
      { label: 'lb-1', fromMs: -50, toMs: 400 },
      { label: 'w-1', fromMs: 100, toMs: 200 },
    ]
    const lanes = buildOwnerLanes(owners, ['lb-1', 'lb-2'], 0, 1000)

    expect(lanes.map((lane) => [lane.name, lane.segments.length])).toEqual([
      ['VIP on lb-1', 1],
      ['VIP on lb-2', 0],
      ['VIP on w-1', 1],
    ])
    expect(lanes[0]?.segments[0]).toEqual({ fromMs: 0, toMs: 400, kind: 'owner' })
    expect(
      buildIntervalLane(
        'leader',
        'etcd leader',
        [{ fromMs: 5, toMs: 9, label: 'cp-1' }],
        'holder',
        0,
        10,
      ).segments,
    ).toEqual([{ fromMs: 5, toMs: 9, kind: 'holder', label: 'cp-1' }])
  })
})
