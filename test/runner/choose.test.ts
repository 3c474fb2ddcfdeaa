import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { choose } from '../../scripts/runner/choose.mjs'
import { expectedSkips } from '../../scripts/runner/expected-skips.mjs'
import { isIn, onMachines, testFiles } from '../../scripts/runner/projects.mjs'
import { sets, stages } from '../../scripts/runner/stages.mjs'

const files = testFiles()
const chooseStages = (...args: string[]) => choose(args, { stages, sets, files })
const listStageNames = (...args: string[]) => chooseStages(...args).map((stage) => stage.name)
const listFiles = (...args: string[]) => chooseStages(...args).flatMap((stage) => stage.files)

describe('the sets of tests', () => {
  it('npm test has no stage that installs Debian packages or needs root or Go', () => {
    expect(listStageNames('basic')).toEqual(['build', 'lint', 'types', 'unit'])
  })

  it('continuous integration adds test:integration and test:e2e to npm test', () => {
    expect(listStageNames('integration')).toEqual([
      'build',
      'tools',
      'system',
      'guest',
      'package',
      'bundle',
      'real',
    ])
    expect(listStageNames('ci')).toEqual(
      expect.arrayContaining(listStageNames('integration', 'e2e')),
    )
    expect(listFiles('ci')).toEqual(expect.arrayContaining(listFiles('integration', 'e2e')))
  })

  it('test:all has all that continuous integration runs, and with test:long every file once', () => {
    expect(listFiles('all')).toEqual(expect.arrayContaining(listFiles('basic', 'ci')))
    expect(listFiles('all')).toEqual(expect.arrayContaining(listFiles('test/machines/upgrade')))
    expect([...listFiles('all'), ...listFiles('long')].sort()).toEqual(files)
  })

  it('continuous integration covers the path to production, and compiles one version of Kubernetes', () => {
    const covered = [
      'hosts/build-recover-leave',
      'takeover/smallest-cluster',
      'build/with-application',
      'upgrade/unpinned-versions',
    ].map(onMachines)

    expect(listFiles('basic', 'ci')).toEqual(expect.arrayContaining(covered))
    expect(listStageNames('basic', 'ci')).not.toContain('old-bundle')
  })

  it('an upgrade builds both versions first', () => {
    expect(listStageNames(onMachines('upgrade/with-application'))).toEqual([
      'build',
      'tools',
      'bundle',
      'old-bundle',
      'machines',
    ])
  })

  it('every path that a stage names has tests', () => {
    const paths = stages.flatMap(({ neededBy = [], minutesByPath = {} }) => [
      ...neededBy,
      ...Object.keys(minutesByPath),
    ])

    expect(paths.filter((path) => !files.some((file) => isIn(file, [path])))).toEqual([])
  })

  it.each(['cilium', 'flannel'])('%s is compiled before the tests that use it', (name) => {
    const users = listFiles('machines').filter((file) =>
      readFileSync(file, 'utf8').includes(`ensurePlugin('${name}')`),
    )

    expect(stages.find((stage) => stage.name === name).neededBy).toEqual(users)
  })

  it('every stage comes after those that it needs', () => {
    for (const [index, { needs = [] }] of stages.entries()) {
      expect(stages.slice(0, index).map(({ name }) => name)).toEqual(expect.arrayContaining(needs))
    }
  })

  it('every expected skip names a test that exists, and is outside of continuous integration', () => {
    for (const { start } of expectedSkips) {
      const [file, title = ''] = start.split(' > ')
      expect(readFileSync(file, 'utf8')).toContain(title.split(' ').slice(-2).join(' '))
      expect(listFiles('basic', 'ci')).not.toContain(file)
    }
  })
})

describe('a command-line argument', () => {
  it('selects one file, with what its stage needs', () => {
    const file = onMachines('backup/restore')

    expect(listStageNames(`./${file}`)).toEqual(['build', 'tools', 'bundle', 'machines'])
    expect(listFiles(`./${file}`)).toEqual([file])
  })

  it('selects a directory, and not one whose name starts the same', () => {
    expect(listFiles('test/machines/')).toEqual(listFiles('machines'))
    expect(listStageNames('test/machine')).not.toContain('machines')
  })

  it.each(['labs', 'test/machines/none.test.ts', 'constructor'])(
    'is refused if it selects nothing: %s',
    (arg) => {
      expect(() => chooseStages('lint', arg)).toThrow(`${arg} selects no test`)
    },
  )

  it('is refused if its stage has no files', () => {
    expect(() => choose(['real'], { stages, sets, files: [] })).toThrow('real selects no test')
  })
})
