import { describe, expect, it } from 'vitest'
import { monotonicMs } from '../../src/base/clock.js'
import { waitForClientFailover, waitForClientRecovery } from '../../src/drill/wait-for-clients.js'
import { neverMs } from '../support/never.js'

/** Whether `wait` looks a second time, 20 s after the injection. `fails` gets a request's age. */
const keepsWaiting = async (
  wait,
  fails,
  { probe = 'DNS', ms = 60_000, server = 'w-2', isApiDown = false } = {},
) => {
  const nowMs = monotonicMs()
  const samples = Array.from({ length: 40 }, (_, i) => {
    const ageMs = 20_000 - i * 500
    return { atMs: nowMs - ageMs, tookMs: 1, ok: !fails(ageMs) }
  })

  const controller = new AbortController()
  let looks = 0
  const series = () => {
    if (++looks > 1) controller.abort()
    const client = { probe, server, intervalMs: 500, ownDelayMs: 0, samples }
    return isApiDown ? [client, { ...client, probe: 'new connection' }] : [client]
  }

  const record = {
    planned: { category: 'machine', predicted: { probe: 'new connection' } },
    victims: ['w-1'],
    limits: { [probe]: { ms }, 'new connection': { ms: 1000 } },
    moments: { brokenMs: nowMs - 20_000 },
  }
  await wait({ series }, record, nowMs + neverMs, controller.signal)

  return looks > 1
}

const everyOther = (ageMs: number) => ageMs % 1000 === 0
const always = () => true

describe('a fault stays', () => {
  it.each([
    ['while some DNS queries fail', true, everyOther, {}],
    ['while the scheduler does nothing', true, always, { probe: 'scheduler at work' }],
    ['not if all DNS queries fail', false, always, {}],
    ['not after the client has recovered', false, (ageMs) => ageMs > 6000, {}],
    ['not beyond the limit', false, everyOther, { ms: 10_000 }],
    ['not if the main client has failed', false, everyOther, { isApiDown: true }],
    ['not for a client without a limit', false, everyOther, { ms: null }],
    ['not for the requests of a victim', false, everyOther, { server: 'w-1' }],
  ])('%s', async (_, waits, fails, options) => {
    expect(await keepsWaiting(waitForClientFailover, fails, options)).toBe(waits)
  })
})

it('measures after the revert until a client is served, also without a limit', async () => {
  expect(await keepsWaiting(waitForClientRecovery, always, { ms: null })).toBe(true)
  expect(await keepsWaiting(waitForClientRecovery, (ageMs) => ageMs > 500)).toBe(false)
})
