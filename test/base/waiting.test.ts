import { expect, it, onTestFinished, vi } from 'vitest'
import { watchWaits, whileWaiting } from '../../src/base/waiting.js'

/** Counts the reports of a wait of one minute. */
const countReports = async (describeAt: (second: number) => string): Promise<number> => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())

  let count = 0
  const waitsFor = () => describeAt(Math.floor(performance.now() / 1000))
  await watchWaits(
    (report) => report && count++,
    () => whileWaiting({ waitsFor, withinMs: 60_000 }, async () => vi.advanceTimersByTime(60_000)),
  )

  return count
}

it.each([
  ['that stays the same', () => 'a pod', 2],
  ['with a growing age', (second) => `a lease (renewed ${second}.0 s ago)`, 2],
  ['that alternates', (second) => (second % 2 ? 'ErrImagePull' : 'ImagePullBackOff'), 3],
  ['that makes progress', (second) => `${second} of 60 pods`, 11],
])('repeats a subject %s only as often as it has news', async (_, describeAt, count) => {
  expect(await countReports(describeAt)).toBe(count)
})
