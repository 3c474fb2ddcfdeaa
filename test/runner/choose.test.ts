import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { choose } from '../../scripts/runner/choose.mjs'
import { expectedSkips } from '../../scripts/runner/expected-skips.mjs'
import { testFiles } from '../../scripts/runner/projects.mjs'
import { sets, stages } from '../../scripts/runner/stages.mjs'

const files = [...new Set([...testFiles(), 'test/in-use/any.test.ts'])].sort()
const chosen = (...words: string[]) => choose(words, { stages, sets, files })
const namesOf = (...words: string[]) => chosen(...words).map((stage) => stage.name)
const filesOf = (...words: string[]) => chosen(...words).flatMap((stage) => stage.files)

describe('the sets of tests', () => {
  it('npm test has no stage that installs Debian packages or needs root or Go', () => {
    expect(namesOf('basic')).toEqual(['build', 'lint', 'types', 'unit'])
  })

  it('continuous integration adds test:integration and test:e2e to npm test', () => {
    expect(namesOf('integration')).toEqual([
      'build',
      'tools',
      'system',
      'guest',
      'package',
      'bundle',
      'real',
    ])
    expect(namesOf('ci')).toEqual(expect.arrayContaining(namesOf('integration', 'e2e')))
    expect(filesOf('ci')).toEqual(expect.arrayContaining(filesOf('integration', 'e2e')))
  })

  it('test:all has all that continuous integration runs, and with test:long every file once', () => {
    expect(filesOf('all')).toEqual(expect.arrayContaining(filesOf('basic', 'ci')))
    expect(filesOf('all')).toEqual(expect.arrayContaining(filesOf('test/e2e', 'test/changes')))
    expect([...filesOf('all'), ...filesOf('long')].sort()).toEqual(files)
  })

  it('continuous integration covers the path to production, and compiles one version of Kubernetes', () => {
    const covered = [
      'e2e/life-on-hosts',
      'e2e/takeover',
      'in-use/in-use',
      'changes/unpinned-versions',
    ].map((name) => `test/${name}.test.ts`)

    expect(filesOf('basic', 'ci')).toEqual(expect.arrayContaining(covered))
    expect(namesOf('basic', 'ci')).not.toContain('old-bundle')
  })

  it('an upgrade builds both versions first', () => {
    expect(namesOf('upgrade')).toEqual(['build', 'tools', 'bundle', 'old-bundle', 'upgrade'])
  })

  it('every stage comes after those that it needs', () => {
    for (const [at, { needs = [] }] of stages.entries()) {
      expect(stages.slice(0, at).map(({ name }) => name)).toEqual(expect.arrayContaining(needs))
    }
  })

  it('every expected skip names a test that exists, and is outside of continuous integration', () => {
    for (const { start } of expectedSkips) {
      const [file, title = ''] = start.split(' > ')
      expect(readFileSync(file, 'utf8')).toContain(title.split(' ').slice(-2).join(' '))
      expect(filesOf('basic', 'ci')).not.toContain(file)
    }
  })
})

describe('a word of the command line', () => {
  it('selects one file, with what its stage needs', () => {
    expect(namesOf('./test/e2e/undo.test.ts')).toEqual(['build', 'tools', 'bundle', 'lab'])
    expect(filesOf('./test/e2e/undo.test.ts')).toEqual(['test/e2e/undo.test.ts'])
  })

  it('selects a directory, and not one whose name starts the same', () => {
    expect(filesOf('test/e2e/')).toEqual(filesOf('lab'))
  })

  it.each(['labs', 'test/e2e/none.test.ts', 'constructor'])(
    'is refused if it selects nothing: %s',
    (word) => {
      expect(() => chosen('lint', word)).toThrow(`${word} selects no test`)
    },
  )

  it('is refused if its stage has no files', () => {
    expect(() => choose(['in-use'], { stages, sets, files: [] })).toThrow('in-use selects no test')
  })
})
