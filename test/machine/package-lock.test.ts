import { expect, it, vi } from 'vitest'
import { retryAfterPackageLock } from '../../src/machine/package-lock.js'
import { problemError } from '../../src/model/problem.js'

const createFailure = (stderr: string): Error =>
  problemError('command-failed', { command: 'install', exit: 1, stderr })
const locked = createFailure('E: Could not get lock /var/lib/dpkg/lock-frontend')

/** `getHolder` returns the output of lock-holder.pl at that time. */
const run = (
  getHolder: (minutes: number) => string,
  work: () => Promise<string>,
  signal?: AbortSignal,
): Promise<string> => {
  let nowMs = 0
  const clock = {
    nowMs: () => nowMs,
    sleep: async (ms: number) => {
      nowMs += ms
    },
  }
  const sh = async () => ({ exit: 0, stdout: getHolder(nowMs / 60_000), stderr: '', ms: 0 })

  return retryAfterPackageLock({ name: 'w1', sh }, work, { clock, signal })
}

const failOnce = (error = locked) => vi.fn(async () => 'installed').mockRejectedValueOnce(error)
const busy = (minutes: number): string => `apt-get\n7 8\n${Math.floor(minutes / 4)}\n`

it('waits for an upgrade that takes an hour', async () => {
  expect(await run((minutes) => (minutes < 60 ? busy(minutes) : ''), failOnce())).toBe('installed')
})

it('names a holder that has stopped working', async () => {
  await expect(run((minutes) => busy(Math.min(minutes, 20)), failOnce())).rejects.toMatchObject({
    problem: {
      code: 'Q3018',
      data: {
        host: 'w1',
        holder: 'apt-get (process 7)',
        pids: '7 8',
        reason: 'has done nothing for 5 minutes',
      },
    },
  })
})

it('ends if the holder never does', async () => {
  await expect(run(busy, failOnce())).rejects.toThrow('still active')
})

it('tries again if the holder is already gone, but not for ever', async () => {
  expect(await run(() => '', failOnce())).toBe('installed')
  await expect(
    run(
      () => '',
      () => Promise.reject(locked),
    ),
  ).rejects.toBe(locked)
})

it('does not repeat other failures', async () => {
  const error = createFailure('E: Unable to locate package age')
  await expect(run(busy, failOnce(error))).rejects.toBe(error)
})

it('can be interrupted', async () => {
  await expect(run(busy, failOnce(), AbortSignal.abort('stop'))).rejects.toBe('stop')
})
