import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { Slots } from '../../src/machine/slots.js'

describe('slots', () => {
  it('run a limited number of tasks at once, and the others in order', async () => {
    const slots = new Slots(3)
    let activeCount = 0
    let maxActiveCount = 0
    const order: number[] = []

    await Promise.all(
      Array.from({ length: 20 }, (_, i) =>
        slots.use(async () => {
          order.push(i)
          maxActiveCount = Math.max(maxActiveCount, ++activeCount)
          await sleep(1)
          activeCount--
        }),
      ),
    )

    expect(maxActiveCount).toBe(3)
    expect(order).toEqual(Array.from({ length: 20 }, (_, i) => i))
  })

  it('are free again after failed work', async () => {
    const slots = new Slots(1)
    await expect(slots.use(() => Promise.reject(new Error('failed')))).rejects.toThrow('failed')
    expect(await slots.use(async () => 'next')).toBe('next')
  })

  it('are no longer awaited when the signal aborts, without skipping others', async () => {
    const slots = new Slots(1)
    const stop = new AbortController()
    let release = (): void => undefined
    const first = slots.use(() => new Promise<void>((done) => (release = done)))
    const second = slots.use(async () => 'second', stop.signal)
    const third = slots.use(async () => 'third')

    stop.abort(new Error('stopped'))
    await expect(second).rejects.toThrow('stopped')

    release()
    await first
    expect(await third).toBe('third')
    await expect(slots.use(async () => 'late', stop.signal)).rejects.toThrow('stopped')
    expect(await slots.use(async () => 'free')).toBe('free')
  })
})
