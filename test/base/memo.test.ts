import { describe, expect, it } from 'vitest'
import { memo } from '../../src/base/memo.js'

const createCountingLoader = (): {
  load: (key: string) => Promise<number>
  loadedKeys: string[]
} => {
  const loadedKeys: string[] = []
  return { loadedKeys, load: async (key) => loadedKeys.push(key) }
}

describe('a cached result', () => {
  it('is requested once, even by two parallel callers', async () => {
    const { load, loadedKeys } = createCountingLoader()
    const get = memo(load)

    expect(await Promise.all([get('a'), get('a'), get('b')])).toEqual([1, 1, 2])
    expect(await get('a')).toBe(1)
    expect(loadedKeys).toEqual(['a', 'b'])
  })

  it('is requested again after it was deleted, or after a failure', async () => {
    const { load, loadedKeys } = createCountingLoader()
    let shouldFail = true
    const get = memo(async (key) => {
      const response = await load(key)
      if (shouldFail) throw new Error('not now')
      return response
    })

    await expect(get('a')).rejects.toThrow('not now')

    shouldFail = false
    expect(await get('a')).toBe(2)

    get.invalidateCache('a')
    expect(await get('a')).toBe(3)
    expect(loadedKeys).toHaveLength(3)
  })

  it('can be updated without a new request', async () => {
    const { load, loadedKeys } = createCountingLoader()
    const get = memo(load)
    const first = get('a')
    get.update('a', (value) => value + 100)

    expect([await first, await get('a')]).toEqual([1, 101])
    expect(loadedKeys).toEqual(['a'])
  })

  it('is not created by an update', async () => {
    const { load } = createCountingLoader()
    const get = memo(load)
    get.update('a', () => 7)

    expect(await get('a')).toBe(1)
  })
})
