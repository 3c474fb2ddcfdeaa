import { expect, it, onTestFinished } from 'vitest'
import { monotonicMs } from '../../../src/base/clock.js'
import { MachineClock } from '../../../src/drill/probes/samplers/clock.js'
import { renderAddressWatchScript } from '../../../src/drill/probes/samplers/owner-script.js'
import { AddressOwnership } from '../../../src/drill/probes/samplers/owners.js'
import { runProcess } from '../../../src/machine/process.js'
import { neverMs } from '../../never.js'

const shared = (): MachineClock => new MachineClock(true, 0)
const root = process.getuid?.() === 0

/**
 * Runs the agent in a separate network namespace until the end of the test, after the script
 * `before`. Resolves with its first report.
 */
const inNamespace = async (before = ':') => {
  const [own, clock, stop] = [new AddressOwnership(), shared(), new AbortController()]
  const lines: string[] = []

  const onLine = (line: string): void => {
    lines.push(line)
    if (!line.startsWith('pid ')) own.line(line, clock)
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

  const numbersOf = (pattern: RegExp): number[] =>
    lines.filter((line) => pattern.test(line)).map((line) => Number(line.split(' ')[1]))

  const address = (verb: string, cidr: string) =>
    runProcess([
      'nsenter',
      `--net=/proc/${numbersOf(/^pid /)[0]}/ns/net`,
      'ip',
      'addr',
      verb,
      cidr,
      'dev',
      'lo',
    ])

  return { own, numbersOf, address }
}

it.skipIf(!root)('reports the times at which the kernel adds and removes an address', async () => {
  const { own, numbersOf, address } = await inNamespace()
  expect(own.held).toEqual([])

  const beats = (): number[] => numbersOf(/^\. [\d.]+ 1$/)
  for (const [i, cidr] of ['10.9.9.9/32', '10.9.9.9/24'].entries()) {
    const [beforeMs, beatsBefore] = [monotonicMs(), beats().length]
    await address('add', cidr)
    await expect.poll(() => beats().length).toBeGreaterThan(beatsBefore + 2)

    for (const verb of ['add', 'del']) await address(verb, '10.9.8.8/32')
    const heldMs = monotonicMs()
    await address('del', cidr)
    await expect.poll(() => own.held.at(-1)?.open).toBe(false)
    expect(own.held).toHaveLength(i + 1)

    const times = [beforeMs, own.held[i].fromMs, heldMs, own.held[i].toMs, monotonicMs()]
    expect(times).toEqual(times.toSorted((a, b) => a - b))
  }

  // At most 20 reports per second.
  expect(beats().filter((atMs, i, all) => atMs - all[i - 1] < 49.9)).toEqual([])
})

it.skipIf(!root)('finds an existing address and the time of its creation', async () => {
  const beforeMs = monotonicMs()
  const { own, numbersOf } = await inNamespace(
    'sleep 0.1; ip addr add 10.9.9.9/32 dev lo; sleep 1.5',
  )

  expect(own.held).toHaveLength(1)

  const [{ fromMs, toMs, open }] = own.held
  expect(fromMs).toBeGreaterThan(beforeMs)
  // The address was created at least 1.5 s before the agent started.
  expect(fromMs).toBeLessThan(numbersOf(/^hello /)[0] - 500)
  expect([open, own.holds(toMs)]).toEqual([true, true])
})
