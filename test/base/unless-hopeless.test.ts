import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { unlessHopeless } from '../../src/base/unless-hopeless.js'

const clock = { nowMs: () => 0, sleep: () => setImmediate() }

const waitForAbort = (signal) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('aborted'))))

it('ends a wait with the error that it finds, also after a search that failed', async () => {
  const searches = [
    () => Promise.reject(new Error('no answer')),
    async () => {},
    async () => new Error('final'),
  ]
  const findError = () => searches.shift()()

  await expect(unlessHopeless({ findError, clock }, waitForAbort)).rejects.toThrow('final')
})

it('does not search once the wait is over', async () => {
  let searches = 0
  const findError = async () => void searches++

  expect(await unlessHopeless({ findError, clock }, async () => 'ready')).toBe('ready')
  await setImmediate()
  expect(searches).toBe(0)
})

it('pauses longer after a slow search, up to a limit', async () => {
  const durationsMs = [100, 2000, 12_000]
  const pausesMs = []
  let nowMs = 0

  const steppedClock = { nowMs: () => nowMs, sleep: async (ms) => pausesMs.push(ms) }
  const findError = async () => {
    if (durationsMs.length === 0) return new Error('final')

    nowMs += durationsMs.shift()
    return undefined
  }

  const waiting = unlessHopeless({ findError, clock: steppedClock }, waitForAbort)
  await expect(waiting).rejects.toThrow('final')
  expect(pausesMs).toEqual([6000, 3000, 8000, 30_000])
})
