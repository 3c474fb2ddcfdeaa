import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderGeneratedDocs } from '../../../src/cli/docs/pages.js'

const root = join(import.meta.dirname, '../../..')

describe('generated files', async () => {
  const files = await renderGeneratedDocs()
  it.each(Object.keys(files))('%s is up to date (scripts/generate-docs writes it)', (name) => {
    expect(readFileSync(join(root, name), 'utf8')).toBe(files[name])
  })
})
