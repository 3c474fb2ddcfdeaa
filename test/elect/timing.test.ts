import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { readClock } from '../../src/base/clock.js'
import { addToInstant, getMsBetween, getMsUntil } from '../../src/elect/clock.js'
import { calculateElectTiming, parseDurationMs, withRetryJitter } from '../../src/elect/timing.js'

const getProblemCode = (work: () => unknown): string => {
  try {
    work()
    return 'none'
  } catch (error) {
    return (error as { problem: { code: string } }).problem.code
  }
}

describe('the times within one lease', () => {
  it('are in order for every valid lease and grace period, with time for two failed renewals', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 3600 }),
        fc.option(fc.double({ min: 0, max: 0.4, noNaN: true })),
        (seconds, share) => {
          const ttlMs = seconds * 1000
          const timing =
            share === null
              ? calculateElectTiming(ttlMs)
              : calculateElectTiming(ttlMs, Math.floor(ttlMs * share))

          expect(timing.renewEveryMs + timing.attemptMs).toBeLessThan(timing.termMs)
          expect(timing.renewEveryMs + 1.5 * timing.attemptMs).toBeLessThan(timing.termMs)
          expect(timing.termMs).toBeLessThanOrEqual(timing.killMs)
          expect(timing.killMs - timing.termMs).toBeCloseTo(timing.graceMs)
          // The clocks of two machines differ by less than 0.1 %. The margin allows for that, plus
          // time to kill.
          expect(timing.ttlMs - timing.killMs).toBeGreaterThanOrEqual(Math.max(100, ttlMs / 1000))
        },
      ),
    )
  })

  it('are rejected if there is not enough time', () => {
    expect(getProblemCode(() => calculateElectTiming(500))).toBe('Q7902')
    expect(getProblemCode(() => calculateElectTiming(1500))).toBe('Q7902')
    expect(getProblemCode(() => calculateElectTiming(7_200_000))).toBe('Q7902')
    expect(getProblemCode(() => calculateElectTiming(5000, 2001))).toBe('Q7902')
    expect(getProblemCode(() => calculateElectTiming(5000, -1))).toBe('Q7902')
    expect(calculateElectTiming(5000, 2000).termMs).toBe(2500)
  })

  it('are parsed from common notations', () => {
    expect(
      ['5s', '5', '1500ms', '0.5s', '1m', '1h'].map((text) => parseDurationMs(text, '--ttl')),
    ).toEqual([5000, 5000, 1500, 500, 60_000, 3_600_000])
    for (const text of ['', 's', '5 s', '-5s', '5d', '1e3']) {
      expect(getProblemCode(() => parseDurationMs(text, '--ttl'))).toBe('Q7902')
    }
  })

  it('vary by at most a quarter', () => {
    fc.assert(
      fc.property(fc.double({ min: 0, max: 1, noNaN: true }), (chance) => {
        const ms = withRetryJitter(1000, () => chance)
        expect(ms).toBeGreaterThanOrEqual(750)
        expect(ms).toBeLessThanOrEqual(1250)
      }),
    )
  })
})

describe('the clock', () => {
  it('advances and is the same for all processes of a machine', async () => {
    const from = readClock()
    await new Promise((resolve) => setTimeout(resolve, 60))

    const to = readClock()
    expect(getMsBetween(from, to)).toBeGreaterThanOrEqual(55)
    expect(to.bootMs - from.bootMs).toBeGreaterThan(30)
    expect(Math.abs(to.bootMs / 1000 - (await import('node:os')).uptime())).toBeLessThan(2)
  })

  it('uses the reading that advanced more, because the lease of a suspended machine expires', () => {
    const from = { monoMs: 1000, bootMs: 5000 }
    const afterSuspend = { monoMs: 1010, bootMs: 65_000 }

    expect(getMsBetween(from, afterSuspend)).toBe(60_000)
    expect(getMsUntil(addToInstant(from, 5000), afterSuspend)).toBeLessThan(0)
    expect(getMsUntil(addToInstant(from, 5000), { monoMs: 9000, bootMs: 5000 })).toBeLessThan(0)
  })
})
