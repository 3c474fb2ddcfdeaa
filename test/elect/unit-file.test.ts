import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { elect } from '../../src/cli/commands/elect.js'
import { longFlag } from '../../src/cli/usage.js'

const root = resolve(import.meta.dirname, '../..')
const text = readFileSync(join(root, 'examples/elect.service'), 'utf8')

describe('the example unit', () => {
  it('uses existing flags', () => {
    const [electCommand = ''] = text.slice(text.indexOf('ExecStart=')).split(' -- ')
    const knownFlags = (elect.flags ?? []).map(longFlag)
    const usedFlags = [...electCommand.matchAll(/ (--[a-z-]+) /g)].map((match) => match[1] ?? '')

    expect(usedFlags.length).toBeGreaterThan(5)
    expect(usedFlags.filter((flag) => !knownFlags.includes(flag))).toEqual([])
  })
})
