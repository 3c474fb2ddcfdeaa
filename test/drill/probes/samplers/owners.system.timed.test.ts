import { expect, it, onTestFinished } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import { MachineClock } from '../../../../src/drill/probes/samplers/clock.js'
import { renderAddressWatchScript } from '../../../../src/drill/probes/samplers/owner-script.js'
import { AddressOwnership } from '../../../../src/drill/probes/samplers/owners.js'
import { runProcess } from '../../../../src/machine/process.js'
import { neverMs } from '../../../support/never.js'

const createSharedClock = (): MachineClock => new MachineClock(true, 0)
const isRoot = process.getuid?.() === 0

/**
 * Runs the agent in a separate network namespace until the end of the test, after the script
 * `before`. Resolves with its first report.
 */
const startInNamespace = async (before = ':') => {
  const [ownership, clock, stop] = [
    new AddressOwnership(),
    createSharedClock(),
    new AbortController(),
  ]
  const lines: string[] = []

  const onLine = (line: string): void => {
    lines.push(line)
    if (!line.startsWith('pid ')) ownership.line(line, clock)
  }

  const outer = `echo "pid $$" >&2; ip link set lo up; ${before}; exec sh -s`
  const options = {
    stdin: renderAddressWatchScript('10.9.9.9'),
    signal: stop.signal,
    timeoutMs: neverMs,
    onLine,
  }

  const ended = runProcess(['unshare', '-n', 'sh', '-c', outer], options).catch(() => undefined)
  onTestFinished(async () => {
    stop.abort()
    await ended
  })

  await expect.poll(() => lines).toContainEqual(expect.stringMatching(/^[+-] /))

  const readNumbers = (pattern: RegExp): number[] =>
    lines.filter((line) => pattern.test(line)).map((line) => Number(line.split(' ')[1]))

  const address = (action: string, cidr: string) =>
    runProcess([
      'nsenter',
      `--net=/proc/${readNumbers(/^pid /)[0]}/ns/net`,
      'ip',
      'addr',
      action,
      cidr,
      'dev',
      'lo',
    ])

  return { ownership, readNumbers, address }
}

it.skipIf(!isRoot)(
  'reports the times at which the kernel adds and removes an address',
  async () => {
    const { ownership, readNumbers, address } = await startInNamespace()
    expect(ownership.held).toEqual([])

    const getHeartbeats = (): number[] => readNumbers(/^\. [\d.]+ 1$/)
    for (const [i, cidr] of ['10.9.9.9/32', '10.9.9.9/24'].entries()) {
      const [beforeMs, heartbeatsBefore] = [monotonicMs(), getHeartbeats().length]
      await address('add', cidr)
      await expect.poll(() => getHeartbeats().length).toBeGreaterThan(heartbeatsBefore + 2)

      for (const action of ['add', 'del']) await address(action, '10.9.8.8/32')
      const heldMs = monotonicMs()
      await address('del', cidr)
      await expect.poll(() => ownership.held.at(-1)?.open).toBe(false)
      expect(ownership.held).toHaveLength(i + 1)

      const times = [
        beforeMs,
        ownership.held[i].fromMs,
        heldMs,
        ownership.held[i].toMs,
        monotonicMs(),
      ]
      expect(times).toEqual(times.toSorted((a, b) => a - b))
    }

    // At most 20 reports per second.
    expect(getHeartbeats().filter((atMs, i, times) => atMs - times[i - 1] < 49.9)).toEqual([])
  },
)

it.skipIf(!isRoot)('finds an existing address and the time of its creation', async () => {
  const beforeMs = monotonicMs()
  const { ownership, readNumbers } = await startInNamespace(
    'sleep 0.1; ip addr add 10.9.9.9/32 dev lo; sleep 1.5',
  )

  expect(ownership.held).toHaveLength(1)

  const [{ fromMs, toMs, open }] = ownership.held
  expect(fromMs).toBeGreaterThan(beforeMs)
  // The address was created at least 1.5 s before the agent started.
  expect(fromMs).toBeLessThan(readNumbers(/^hello /)[0] - 500)
  expect([open, ownership.holds(toMs)]).toEqual([true, true])
})
