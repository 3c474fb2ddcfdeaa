import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { RunOptions } from '../../../src/machine/machine.js'
import { isCurrent } from '../../../src/model/snapshot.js'
import { followBalancer } from '../../../src/operate/watch/follow-holders.js'
import { HolderTracker } from '../../../src/operate/watch/holders.js'

// The fake clock does not reach node:timers/promises.
const sleep = (ms: number): Promise<unknown> => new Promise((resolve) => setTimeout(resolve, ms))

const createTrackerWithHolder = (): HolderTracker => {
  const holders = new HolderTracker('10.99.0.10', ['lb-1', 'lb-2'])
  holders.report('lb-1', true, 0)
  holders.report('lb-2', false, 0)
  return holders
}

describe('the holders of the virtual IP', () => {
  it('are unknown until every balancer has reported or is lost', () => {
    const holders = new HolderTracker('10.99.0.10', ['lb-1', 'lb-2'])
    holders.report('lb-2', false, 0)
    expect(holders.at(0)).toBeUndefined()

    holders.lose('lb-1')
    expect(holders.at(0)).toMatchObject({ holders: [], silent: ['lb-1'] })
  })

  it('do not include one that stopped reporting', () => {
    const holders = createTrackerWithHolder()
    expect(holders.at(2000)).toEqual(expect.objectContaining({ holders: ['lb-1'], silent: [] }))
    expect(holders.at(2000)).not.toHaveProperty('movedAtMs')
    expect(holders.at(3000)).toMatchObject({ holders: [], silent: ['lb-1'] })
  })

  it('are two after a takeover only if the earlier one reports the address again', () => {
    const holders = createTrackerWithHolder()
    holders.report('lb-2', true, 400)
    expect(holders.at(400)).toMatchObject({ holders: ['lb-2'], movedAtMs: 400 })

    holders.report('lb-1', true, 1000)
    holders.report('lb-2', true, 1400)
    expect(holders.at(1400)).toMatchObject({ holders: ['lb-1', 'lb-2'], movedAtMs: 400 })
  })

  it('are stale if no balancer reports', () => {
    expect(isCurrent(createTrackerWithHolder().at(3500), 3500)).toBe(true)
    expect(isCurrent(createTrackerWithHolder().at(4000), 4000)).toBe(false)
  })
})

describe('the session on a balancer', () => {
  beforeEach(() => void vi.useFakeTimers({ now: 0 }))
  afterEach(() => void vi.useRealTimers())

  const follow = (refusesLogin = false) => {
    const [holders, stop, sessions] = [
      new HolderTracker('10.99.0.10', ['lb-1']),
      new AbortController(),
      [] as (RunOptions & { atMs: number })[],
    ]

    const sh = (_: string, options: RunOptions = {}): Promise<never> =>
      new Promise((_resolve, reject) => {
        sessions.push({ ...options, atMs: Date.now() })
        const deadline = setTimeout(reject, options.timeoutMs)
        options.signal?.addEventListener('abort', () => clearTimeout(deadline))
        if (refusesLogin) reject(new Error('refused'))
        options.signal?.addEventListener('abort', () => reject(new Error('ended')))
      })

    const onReport = vi.fn()
    return {
      holders,
      stop,
      sessions,
      onReport,
      ended: followBalancer({ name: 'lb-1', sh }, holders, onReport, stop.signal, sleep),
    }
  }

  it('is closed and reopened when its reports stop', async () => {
    const { holders, sessions, onReport, stop, ended } = follow()
    for (const line of ['hello 5.000', 'a banner', '+ 6.000 2']) sessions[0]?.onLine?.(line)
    expect(holders.at(0)?.holders).toEqual(['lb-1'])

    await vi.advanceTimersByTimeAsync(4000)
    expect(onReport).toHaveBeenCalledTimes(2)
    expect(sessions.map(({ signal }) => signal?.aborted)).toEqual([true, false])

    sessions[0]?.onLine?.('. 7.000 1')
    expect(holders.at(4000)).toMatchObject({ holders: [], silent: ['lb-1'] })

    sessions[1]?.onLine?.('- 8.000')
    expect(holders.at(4000)).toMatchObject({ holders: [], silent: [] })

    stop.abort()
    await ended
    expect(vi.getTimerCount()).toBe(0)
  })

  it('is renewed without a gap when it times out', async () => {
    const { holders, sessions } = follow()
    const lose = vi.spyOn(holders, 'lose')
    for (let second = 0; second < 7300; second += 2) {
      sessions.at(-1)?.onLine?.('. 1.000 0')
      await vi.advanceTimersByTimeAsync(2000)
    }

    expect(sessions.map(({ atMs }) => atMs)).toEqual([0, 7_200_000])
    expect(lose).not.toHaveBeenCalled()
  })

  it('is retried with backoff while the login fails', async () => {
    const { sessions } = follow(true)
    await vi.advanceTimersByTimeAsync(50_000)
    expect(sessions.map(({ atMs }) => atMs / 1000)).toEqual([0, 1, 3, 7, 15, 30, 45])
  })
})
