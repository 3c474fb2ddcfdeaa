import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest'

const root = join(import.meta.dirname, '../../..')
export let clone = ''

/**
 * A small clone with the real wrapper and scripts, one source file and the real compiler. `npm` is
 * a test double that counts its calls.
 */
const createClone = (): string => {
  const clonePath = mkdtempSync(join(tmpdir(), 'quorate-clone-'))
  for (const directory of ['scripts', 'src/cli', 'bin', 'bundle']) {
    mkdirSync(join(clonePath, directory), { recursive: true })
  }

  for (const file of [
    'quorate',
    'scripts/prepare',
    'scripts/get-node',
    'scripts/bundle-programs.mjs',
    'tsconfig.build.json',
  ]) {
    copyFileSync(join(root, file), join(clonePath, file))
  }

  writeFileSync(join(clonePath, 'package.json'), '{"type":"module"}')
  writeFileSync(join(clonePath, 'package-lock.json'), '{}')

  const options = { module: 'NodeNext', target: 'ES2022', lib: ['ES2022'], types: [] }
  writeFileSync(
    join(clonePath, 'tsconfig.json'),
    JSON.stringify({ compilerOptions: options, include: ['src'] }),
  )
  writeFileSync(join(clonePath, 'src/cli/main.ts'), renderMainSource('one'))

  const npm = `#!/bin/sh
echo "$*" >>npm-calls
mkdir -p node_modules/.bin && ln -sf "${root}/node_modules/typescript/bin/tsc" node_modules/.bin/tsc &&
  ln -sfn "${root}/node_modules/rolldown" node_modules/rolldown && echo '{}' >node_modules/.package-lock.json
`

  writeFileSync(join(clonePath, 'bin/npm'), npm, { mode: 0o755 })
  return clonePath
}

/** Installed and compiled once, by this run. Later tests use copies. */
export let preparedClone = ''
export let firstRun: SpawnSyncReturns<string>

export const renderMainSource = (word: string): string =>
  `declare const process: { argv: string[]; exitCode: number }\ndeclare const console: { log(...words: unknown[]): void }\nconsole.log('${word}', process.argv.slice(2).join('|'))\nif (process.argv[2] === 'fail') process.exitCode = 4\n`

export const env = (clonePath = clone) => ({
  PATH: `${join(clonePath, 'bin')}${delimiter}${process.env.PATH}`,
  HOME: process.env.HOME ?? '/',
})

export const newCloneForEachTest = (): void => {
  beforeAll(() => {
    preparedClone = createClone()
    firstRun = spawnSync(join(preparedClone, 'quorate'), ['fail', 'a b', '--c'], {
      encoding: 'utf8',
      env: env(preparedClone),
    })
  })

  beforeEach(() => {
    clone = createClone()
  })
  afterEach(() => rmSync(clone, { recursive: true, force: true }))
  afterAll(() => rmSync(preparedClone, { recursive: true, force: true }))
}
