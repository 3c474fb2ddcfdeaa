import { join } from 'node:path'
import { expect, it } from 'vitest'
import { readOrEmpty } from '../../src/base/read-or-empty.js'

it('a missing file is empty, and an unreadable one is an error', async () => {
  expect(await readOrEmpty(import.meta.filename)).toContain('unreadable')
  expect(await readOrEmpty(join(import.meta.dirname, 'missing'))).toBe('')
  await expect(readOrEmpty(import.meta.dirname)).rejects.toThrow('EISDIR')
})
