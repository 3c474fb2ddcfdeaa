import { getEventListeners } from 'node:events'
import { expect, it } from 'vitest'
import { unlessAborted } from '../../src/base/unless-aborted.js'

it('passes on results and errors, and leaves no listener', async () => {
  const { signal } = new AbortController()
  expect(await unlessAborted(Promise.resolve(1), signal)).toBe(1)
  await expect(unlessAborted(Promise.reject(new Error('broken')), signal)).rejects.toThrow('broken')
  expect(getEventListeners(signal, 'abort')).toEqual([])
})

it('does not wait after an abort', async () => {
  expect(await unlessAborted(new Promise(() => undefined), AbortSignal.timeout(1))).toBeUndefined()
})
