import { expect, it } from 'vitest'
import { deriveLifetimes } from '../../src/config/lifetimes.js'

const day = 86_400_000

it('renews certificates before checks warn, and warns before they expire', () => {
  expect(deriveLifetimes(undefined)).toEqual({
    caMs: 3650 * day,
    leafMs: 365 * day,
    renewMs: 30 * day,
    selfRenewMs: 20 * day,
    warnMs: 15 * day,
    warnCAMs: 365 * day,
    checkEvery: 'day',
  })

  for (const seconds of ['240', '3600', '86400']) {
    const { leafMs, renewMs, selfRenewMs, warnMs } = deriveLifetimes(seconds)
    expect([leafMs, renewMs, selfRenewMs, warnMs]).toEqual(
      [leafMs, renewMs, selfRenewMs, warnMs].sort((a, b) => b - a),
    )
    // Machines check once a minute, and restart components for up to a minute.
    expect(selfRenewMs).toBeGreaterThan(2 * 60_000)
  }
})

it('refuses a lifetime in which no certificate can be renewed in time', () => {
  for (const seconds of ['60', 'year', '99999999']) {
    expect(() => deriveLifetimes(seconds)).toThrow(/between 240 and/)
  }
})
