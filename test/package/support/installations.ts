import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll } from 'vitest'
import { packageFile } from '../../../src/package.js'

/**
 * The environment without the variables that `npm test` sets, such as the directory of this clone.
 * A user's shell has none of them.
 */
const env = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) => !/^npm_(?!config_(registry|cache|userconfig)$)/.test(name),
  ),
)

/** Returns standard output. The error of a failed command contains its standard error. */
export const run = (cwd: string, [command = '', ...args]: string[], extraEnv = {}): string =>
  execFileSync(command, args, {
    cwd,
    env: { ...env, ...extraEnv },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 540_000,
  })

const ignored = ['.git', '.quorate', 'node_modules', 'dist']

/**
 * The ways to install quorate outside of its clone. Each returns the path of the command.
 * Everything is removed at the end of the file.
 */
export const installations = () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-installed-'))
  afterAll(() => rmSync(dir, { recursive: true, force: true }))

  const install = ['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund']

  return {
    dir,
    archive: (): string => {
      run(packageFile('.'), ['npm', 'pack', '--pack-destination', dir])
      return join(dir, readdirSync(dir).find((name) => name.endsWith('.tgz')) ?? '')
    },
    /** A repository with the files of this clone, including changes that are not committed. */
    gitUrl: (): string => {
      const repository = mkdtempSync(join(dir, 'repository-'))
      const root = packageFile('.')
      cpSync(root, repository, {
        recursive: true,
        filter: (path) => path === root || !ignored.includes(basename(path)),
      })
      run(repository, ['git', 'init', '--quiet'])
      run(repository, ['git', 'add', '--all'])

      const author = [
        '-c',
        'user.name=test',
        '-c',
        'user.email=test@example.com',
        '-c',
        'commit.gpgSign=false',
      ]

      run(repository, ['git', ...author, 'commit', '--quiet', '--message', 'test'])
      return `git+file://${repository}`
    },
    globally: (source: string, prefix: string): string => {
      run(dir, [...install, '--global', '--prefix', join(dir, prefix), source])
      return join(dir, prefix, 'bin/quorate')
    },
    asDependency: (source: string, project: string): string => {
      mkdirSync(join(dir, project))
      writeFileSync(join(dir, project, 'package.json'), '{"private":true}')
      run(join(dir, project), [...install, source])
      return join(dir, project, 'node_modules/.bin/quorate')
    },
  }
}
