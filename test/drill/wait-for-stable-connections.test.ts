import { expect, it } from 'vitest'
import { getStableDurationMs } from '../../src/drill/wait-for-stable-connections.js'

const intervalMs = 500

/** One character for each request: `+` succeeded, `x` failed, `.` has no result. */
const toSeries = (results: string) => ({
  probe: 'new connection',
  intervalMs,
  ownDelayMs: 0,
  samples: [...results].flatMap((result, index) =>
    result === '.' ? [] : [{ atMs: index * intervalMs, tookMs: 1, ok: result === '+' }],
  ),
})

it.each([
  ['without a failure', ['+++++++'], 3000],
  ['after an outage', ['xx+++++'], 2000],
  ['during an outage', ['+++++xx'], 0],
  ['if all requests after a single success hang', ['x+......'], 0],
  ['if the requests to one server hang', ['x++.+.+.'], 500],
  ['if the requests of one node hang', ['+++++++', '+++....'], 1000],
  ['if an old result is lost', ['+.++++++++++++'], 6500],
  ['if a node reports nothing', ['+++++++++++++', '.............'], 1500],
])('counts the time in which all requests succeeded %s', (_, results, expectedMs) => {
  const nowMs = (results[0].length - 1) * intervalMs

  expect(getStableDurationMs(results.map(toSeries), 0, nowMs)).toBe(expectedMs)
})
