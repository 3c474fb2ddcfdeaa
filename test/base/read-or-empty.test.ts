import { join } from 'node:path'
import { expect, it } from 'vitest'
import { readOrEmpty } from '../../src/base/read-or-empty.js'

it('a missing or unreadable file is empty', async () => {
  expect(await readOrEmpty(import.meta.filename)).toContain('unreadable')
  expect(await readOrEmpty(join(import.meta.dirname, 'missing'))).toBe('')
  expect(await readOrEmpty(import.meta.dirname)).toBe('')
})
