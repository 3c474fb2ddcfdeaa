import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { monotonicMs } from '../../src/base/clock.js'
import { runDrill } from '../../src/drill/drill.js'
import { LeaderBackOffs } from '../../src/drill/leader-back-offs.js'
import { FakeEnvironment } from './support/fake-environment.js'

const resetMs = 120_000

/** A leader on cp-2 since `leaderSinceMs`, whose work has one sample. */
const measureLeader = ({ leader = 'controller-manager', leaderSinceMs, sample }) => ({
  series: () => [
    { probe: `${leader} at work`, intervalMs: 1500, ownDelayMs: 1, samples: [sample] },
  ],
  intervals: () => ({
    leaders: [
      { name: leader, intervals: [{ fromMs: leaderSinceMs, toMs: monotonicMs(), label: 'cp-2' }] },
    ],
  }),
})

/** Whether a fault on `victim` waits, if the previous one was `agoMs` ago. */
const waits = ({ leader, victim = 'cp-2', agoMs = 5000, tookOverMs = -60_000, result = {} }) => {
  const faultMs = monotonicMs() - agoMs
  const sample = { atMs: faultMs + 1000, tookMs: 600, ok: false, ...result }
  const measurement = measureLeader({ leader, leaderSinceMs: faultMs + tookOverMs, sample })

  const backOffs = new LeaderBackOffs(measurement)
  backOffs.noteFault(faultMs)
  return backOffs.waitForReset([victim], AbortSignal.abort())
}

it.each(['controller-manager', 'scheduler'])(
  'waits for a %s that did no work and kept its lease',
  async (leader) => {
    expect(await waits({ leader })).toBe(true)
  },
)

it.each([
  ['if the fault hits another machine', { victim: 'cp-1' }],
  ['if a new leader has taken over', { tookOverMs: 500 }],
  ['if the leader kept working', { result: { ok: true } }],
  ['if the API was unreachable, so that nothing is known', { result: { void: true } }],
  ['after two minutes', { agoMs: resetMs + 2000 }],
])('does not wait %s', async (_, options) => {
  expect(await waits(options)).toBe(false)
})

it('a drill waits before the next fault on that machine, and checks the cluster again', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'back-off-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))

  // The failure is dated back, so that only four seconds of the back-off remain.
  const sample = { atMs: monotonicMs(), tookMs: 600, ok: true }
  const leader = measureLeader({ leaderSinceMs: monotonicMs() - 2 * resetMs, sample })
  let lastCheckMs = 0
  let checkedBeforeSecondFaultMs = 0

  const environment = new FakeEnvironment({
    'etcd-leader-kill': {
      onInject: () => Object.assign(sample, { atMs: monotonicMs() - resetMs + 4000, ok: false }),
    },
    'etcd-leader-freeze': {
      onInject: () => {
        checkedBeforeSecondFaultMs = lastCheckMs
        sample.ok = true
      },
    },
  })

  const measure = environment.measure.bind(environment)
  environment.measure = async (sink) => {
    const measurement = await measure(sink)
    return {
      ...measurement,
      series: (...period) => [...measurement.series(...period), ...leader.series()],
      intervals: () => ({ ...measurement.intervals(), ...leader.intervals() }),
    }
  }

  const waitForChecks = environment.waitForChecks.bind(environment)
  environment.waitForChecks = (...args) => {
    lastCheckMs = monotonicMs()
    return waitForChecks(...args)
  }

  await runDrill(environment, {
    directory: join(directory, 'run'),
    quorate: '0.0.0',
    select: { only: ['etcd-leader-kill', 'etcd-leader-freeze'] },
    seed: 7,
    baselineMs: 100,
    emit: () => {},
    signal: new AbortController().signal,
    pace: { holdMs: 100, settleMs: 100 },
  })

  expect(environment.calls.filter((call) => call.startsWith('inject etcd'))).toEqual([
    'inject etcd-leader-kill',
    'inject etcd-leader-freeze',
  ])
  expect(checkedBeforeSecondFaultMs).toBeGreaterThanOrEqual(sample.atMs + resetMs)
})
