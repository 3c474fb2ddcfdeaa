import { describe, expect, it } from 'vitest'
import { memo } from '../../src/base/memo.js'

const counted = (): { ask: (key: string) => Promise<number>; asked: string[] } => {
  const asked: string[] = []
  return { asked, ask: async (key) => asked.push(key) }
}

describe('a cached result', () => {
  it('is requested once, even by two parallel callers', async () => {
    const { ask, asked } = counted()
    const get = memo(ask)
    expect(await Promise.all([get('a'), get('a'), get('b')])).toEqual([1, 1, 2])
    expect(await get('a')).toBe(1)
    expect(asked).toEqual(['a', 'b'])
  })

  it('is requested again after it was deleted, or after a failure', async () => {
    const { ask, asked } = counted()
    let fails = true
    const get = memo(async (key) => {
      const response = await ask(key)
      if (fails) throw new Error('not now')
      return response
    })

    await expect(get('a')).rejects.toThrow('not now')

    fails = false
    expect(await get('a')).toBe(2)

    get.forget('a')
    expect(await get('a')).toBe(3)
    expect(asked).toHaveLength(3)
  })

  it('can be updated without a new request', async () => {
    const { ask, asked } = counted()
    const get = memo(ask)
    const first = get('a')
    get.update('a', (value) => value + 100)

    expect([await first, await get('a')]).toEqual([1, 101])
    expect(asked).toEqual(['a'])
  })

  it('is not created by an update', async () => {
    const { ask } = counted()
    const get = memo(ask)
    get.update('a', () => 7)
    expect(await get('a')).toBe(1)
  })
})
