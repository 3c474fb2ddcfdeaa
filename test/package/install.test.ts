import { copyFileSync, existsSync, readdirSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { packageFile, packageVersion } from '../../src/package.js'
import { installations, run } from './support/installations.js'

const { dir, ...installers } = installations()
let [archive, gitUrl] = ['', '']

beforeAll(() => {
  archive = installers.archive()
  gitUrl = installers.gitUrl()
})

/**
 * A plan reads the scripts for machines and the pins of the bundle, so it needs more of the package
 * than the compiled code.
 */
const expectCommand = (quorate: string): void => {
  expect(realpathSync(quorate)).toContain(realpathSync(dir))
  expect(run(dir, [quorate, '--help'])).toMatch(/^Start here/m)
  expect(run(dir, [quorate, 'version'])).toContain(packageVersion)

  writeFileSync(join(dir, 'cluster.yaml'), run(dir, [quorate, 'init', '--name', 'elsewhere']))
  const plan = JSON.parse(
    run(dir, [quorate, 'plan', 'cluster.yaml', '-o', 'json'], {
      QUORATE_STATE: join(dir, 'state'),
    }),
  )

  expect(plan.steps.length).toBeGreaterThan(20)
}

/** The documented example, on a computer without that cluster. */
const expectLibrary = (project: string): void => {
  copyFileSync(packageFile('examples/library.mjs'), join(dir, project, 'library.mjs'))
  const state = join(dir, project, 'state')
  const output = run(join(dir, project), ['node', 'library.mjs', '../cluster.yaml'], {
    QUORATE_STATE: state,
  })

  expect(output).toMatch(/^elsewhere: 7 machines, \d+ of \d+ steps to do$/m)
  expect(existsSync(state)).toBe(false)
}

it('the archive has everything that quorate reads, and no sources or tests', () => {
  const files = run(dir, ['tar', '-tzf', archive])
    .trim()
    .split('\n')
    .map((path) => path.replace(/^package\//, ''))
  const runtimeFiles = ['guest', 'bundle'].flatMap((directory) =>
    run(packageFile('.'), ['find', directory, '-type', 'f']).trim().split('\n'),
  )

  const requiredFiles = [
    'dist/cli/main.js',
    'dist/page/app.js',
    'dist/page/app.css',
    'dist/THIRD-PARTY.txt',
    'README.md',
    'LICENSE',
    'CHANGELOG.md',
    ...runtimeFiles,
  ]

  expect(requiredFiles.filter((path) => !files.includes(path))).toEqual([])
  expect(files.filter((path) => /^(src|test|node_modules|\.quorate)\//.test(path))).toEqual([])
})

it('the archive installs the command', () => expectCommand(installers.globally(archive, 'global')))

it('the archive installs the command and the library in a project', () => {
  expectCommand(installers.asDependency(archive, 'packed'))
  expectLibrary('packed')
})

it('a git URL installs the command, also over an earlier installation', () => {
  expectCommand(installers.globally(gitUrl, 'global'))
  expect(readdirSync(join(dir, 'global/lib/node_modules'))).toEqual(['quorate'])
})

it('a git URL installs the command and the library in a project', () => {
  expectCommand(installers.asDependency(gitUrl, 'cloned'))
  expectLibrary('cloned')
})
