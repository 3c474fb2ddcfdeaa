import { describe, expect, it } from 'vitest'
import { indexesOf, readSources } from '../scripts/generate-indexes.mjs'
import { checks } from '../src/check/registry.js'
import { codes } from '../src/model/codes.js'
import { problemCodes } from '../src/model/problem-codes.js'

describe('the indexes in src/', () => {
  const sources = readSources()
  it.each(Object.entries(indexesOf(sources)))(
    '%s is up to date (scripts/generate-docs writes it)',
    (file, text) => {
      expect(sources[file]).toBe(text)
    },
  )

  it('have the name and code of exactly the problems that have a text', () => {
    expect(Object.entries(codes).map(([code, { name }]) => [name, code])).toEqual(
      Object.entries(problemCodes),
    )
  })

  it('leave the checks of a feature at the position that the list of checks gives them', () => {
    const areas = [...new Set(checks.map(({ id }) => id.split('/')[0]))]
    expect(areas.indexOf('hosted')).toBe(areas.indexOf('control-plane') + 1)
  })
})

const problems = (...keys: string[]): string =>
  `export const motdCodes = {\n${keys.map((key) => `  '${key}': {},\n`).join('')}}\n`

describe('a new feature', () => {
  const indexes = indexesOf({
    'features/motd/problems.ts': problems('Q4902 motd-differs', 'Q1901 motd-too-long'),
    'features/motd/settings.ts': 'export const limit = 80\nexport const motdSettings = {}\n',
    'features/motd/config.ts': 'export const motdFits: Rule = () => []\n',
    'features/motd/observe/file.ts': 'export const motdParts = {}\n',
    'features/motd/check.ts': 'export const motdChecks: readonly Check[] = []\n',
    'features/motd/plan.ts':
      "phase(\n  'motd/write', 'has the message', nodes, [same('motd/misspelt')])\n",
  })

  it.each([
    ['model/problem-codes.ts', "{\n  'motd-too-long': 'Q1901',\n  'motd-differs': 'Q4902',\n}"],
    ['model/problem-texts.ts', "export { motdCodes } from '../features/motd/problems.js'"],
    [
      'model/settings/of-features.ts',
      "from '../../features/motd/settings.js'\n\nexport const featureSettings = { ...motdSettings }",
    ],
    [
      'config/of-features.ts',
      "from '../features/motd/config.js'\n\nexport const featureRules = [motdFits]",
    ],
    [
      'observe/of-features.ts',
      "from '../features/motd/observe/file.js'\n\nexport const featureParts = { ...motdParts }",
    ],
    [
      'check/of-features.ts',
      "from '../features/motd/check.js'\n\nexport const featureChecks = [motdChecks]",
    ],
    ['plan/phase-ids.ts', "[\n  'motd/write',\n]"],
  ])('appears in %s', (file, text) => expect(indexes[file]).toContain(text))

  it.each([
    [
      'Q4002 motd-differs',
      'Q4002 is defined twice: in src/features/motd/problems.ts and in src/model/codes/run.ts',
    ],
    ['Q4902 cluster-locked', 'cluster-locked is defined twice'],
    ['Q49 motd-differs', 'must have the form'],
    ['Q4902 Motd differs', 'must have the form'],
  ])('cannot have the problem %s', (key, message) => {
    const sources = {
      'model/codes/run.ts': problems('Q4002 cluster-locked'),
      'features/motd/problems.ts': problems(key),
    }

    expect(() => indexesOf(sources)).toThrow(message)
  })

  it.each([
    ['problems', problems('Q4902 motd-differs').replace('motdCodes', 'texts'), 'NAMECodes'],
    ['settings', 'export const fields = {}\n', 'NAMESettings'],
    ['check', 'export const shown = defineCheck({})\n', 'NAMEChecks'],
  ])('is refused if its %s.ts has no export that an index would find', (part, text, message) => {
    expect(() => indexesOf({ [`features/motd/${part}.ts`]: text })).toThrow(message)
  })
})
