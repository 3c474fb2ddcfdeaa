import { expect } from 'vitest'
import { TransportError } from '../../../src/client/transport.js'

/** Returns how many requests the scenario has sent. */
const runWithTimeout = async (scenario, lostIndex?: number): Promise<number> => {
  let count = 0

  const wrapMethod =
    (send) =>
    async (...args) => {
      if (count++ !== lostIndex) return send(...args)

      throw new TransportError('first-byte', '10.99.0.21:6443', `request ${lostIndex}`, 2000)
    }

  const wrapClient = (client) =>
    Object.fromEntries(
      Object.entries(client).map(([name, member]) => [
        name,
        typeof member === 'function' ? wrapMethod(member) : member,
      ]),
    )

  await scenario(wrapClient)
  return count
}

/**
 * Runs a scenario without a fault, and then once for each of its API requests, which times out. The
 * scenario gets a function with which it wraps its client.
 */
export const withEachRequestTimingOut = async (scenario): Promise<void> => {
  const requestCount = await runWithTimeout(scenario)
  expect(requestCount).toBeGreaterThan(0)

  await Promise.all(Array.from({ length: requestCount }, (_, i) => runWithTimeout(scenario, i)))
}
