import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { describeAffected, selectAffected } from '../../scripts/runner/affected.mjs'
import { listChangedFiles } from '../../scripts/runner/changes.mjs'
import { readImports } from '../../scripts/runner/imports.mjs'
import { onMachines, testFiles } from '../../scripts/runner/projects.mjs'
import { slowTestsByDirectory } from '../../scripts/runner/slow-tests-by-directory.mjs'

describe('scripts/runner/slow-tests-by-directory.mjs', () => {
  const listDirectories = (parent: string) =>
    readdirSync(parent, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => `${parent}/${name}`)

  it('has a row for each directory of the product', () => {
    const directories = ['src', 'src/features', 'src/operate', 'guest'].flatMap(listDirectories)
    const missing = directories.filter((directory) => !(directory in slowTestsByDirectory))

    // It has only the directories of the features.
    expect(missing).toEqual(['src/features'])
  })

  it.each(Object.entries(slowTestsByDirectory))(
    'has one or two files that exist for %s',
    (directory, names) => {
      expect(existsSync(directory)).toBe(true)
      expect([1, 2]).toContain(names.length)
      expect(testFiles()).toEqual(expect.arrayContaining(names.map(onMachines)))
    },
  )
})

it('the ledger has no entry for a file that has moved', () => {
  const entries = JSON.parse(readFileSync('test/ledger.json', 'utf8'))

  expect(Object.keys(entries).filter((file) => !existsSync(file))).toEqual([])
})

describe('the tests of a change', () => {
  const [restore, dryRun] = ['backup/restore', 'guards/dry-run'].map(onMachines)
  const importsByFile = {
    'test/docs.test.ts': [],
    'test/cli/main.test.ts': ['test/support/compile.ts'],
    'test/drain/evict.real.test.ts': ['src/drain/evict.ts'],
    'test/drain/ledger.real.test.ts': [],
    'test/drain/text.test.ts': [],
    'test/etcd/join.real.test.ts': ['src/drain/evict.ts', 'test/support/etcd.ts'],
    'test/etcd/join.system.test.ts': [],
    'test/pki/ca.test.ts': [],
    'test/steps/move.test.ts': ['src/drain/evict.ts'],
    [restore]: ['src/drain/evict.ts', 'test/support/lab.ts'],
    [dryRun]: ['test/support/lab.ts'],
  }

  const files = Object.keys(importsByFile)
  const getSeconds = (file: string) => ({ [restore]: 250, [dryRun]: 100 })[file]
  const listImporters = (modules: string[]) =>
    files.filter((file) => [file, ...importsByFile[file]].some((path) => modules.includes(path)))
  const select = (...changed: string[]) =>
    selectAffected(changed, { files, listImporters, getSeconds })

  it('are the unit tests that can depend on it, and the real ones of its directory', () => {
    const { quick, slow } = select('src/drain/evict.ts')

    expect(quick).toEqual([
      'lint',
      'types',
      'test/docs.test.ts',
      'test/cli/main.test.ts',
      'test/drain/evict.real.test.ts',
      'test/drain/text.test.ts',
      'test/steps/move.test.ts',
    ])
    expect([...slow]).toEqual([[onMachines('drain/refusals-and-moves'), ['src/drain']]])
  })

  it('come from the longest directory that has a row, and each runs once', () => {
    const { slow } = select('src/steps/applications/a/b.ts', 'src/drain/evict.ts')

    expect([...slow]).toEqual([
      [onMachines('drain/refusals-and-moves'), ['src/steps/applications', 'src/drain']],
    ])
  })

  it('include all unit and system tests for a script, which no test imports', () => {
    const { quick, slow } = select('guest/edits/set-aside.sh')

    expect(quick).toEqual(
      expect.arrayContaining(['guest', 'test/pki/ca.test.ts', 'test/etcd/join.system.test.ts']),
    )
    expect([...slow.keys()]).toEqual([onMachines('settings/manual-edits')])
  })

  it('include no slow one for a page', () => {
    expect(select('docs/index.md', 'guest/README.md').slow.size).toBe(0)
  })

  it('include the cheapest slow user of a helper, unless another user runs', () => {
    expect([...select('test/support/lab.ts').slow.keys()]).toEqual([dryRun])
    expect([...select('test/support/lab.ts', restore).slow.keys()]).toEqual([restore])
  })

  it('include every other user of a helper', () => {
    expect(select('test/support/etcd.ts').quick).toContain('test/etcd/join.real.test.ts')
  })

  it('are none for the ledger', () => {
    expect(select('test/ledger.json')).toBeUndefined()
  })

  it('are listed with their times and reasons', () => {
    const stages = [{ name: 'unit', files: ['a', 'b'], isNamed: true }]
    const slow = new Map([
      [restore, ['src/backup']],
      [dryRun, ['changed']],
    ])

    expect(describeAffected(stages, slow, getSeconds).split('\n')).toEqual([
      'unit: 2 files',
      'if these pass, 6 min of slow tests, by test/ledger.json:',
      `  ${restore}  250 s  src/backup`,
      `  ${dryRun}  100 s  changed`,
    ])
  })
})

it('the importers of a module include indirect and dynamic ones, but not those of its types', () => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-imports-'))
  onTestFinished(() => rmSync(root, { recursive: true }))

  const textsByFile = {
    'src/a.ts': "import { c } from './c.js'",
    'src/c.ts': "export { a } from './a.js'\nimport './deleted.js'",
    'bench/b.ts': "import {\n  a,\n  type A,\n} from '../src/a.js'",
    'test/indirect.test.ts': "import type { C } from '../src/c.js'\nimport '../bench/b.js'",
    'test/dynamic.test.ts': "await import('../src/c.js')",
    'test/script.test.ts': "run(packageFile('test/a.sh'), new URL('./b.mjs', import.meta.url))",
    'test/types.test.ts': "import type {\n  A,\n} from '../src/a.js'",
  }
  for (const [file, text] of Object.entries(textsByFile)) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), text)
  }

  const listImporters = readImports(root)
  const importers = ['test/dynamic.test.ts', 'test/indirect.test.ts']
  expect(listImporters(['src/a.ts'])).toEqual(importers)
  expect(listImporters(['src/deleted.ts'])).toEqual(importers)
  expect(listImporters(['test/a.sh'])).toEqual(['test/script.test.ts'])
  expect(listImporters(['test/b.mjs'])).toEqual(['test/script.test.ts'])
  expect(listImporters(['test/types.test.ts'])).toEqual(['test/types.test.ts'])
})

describe('the changed files', () => {
  const createClone = () => {
    const root = mkdtempSync(join(tmpdir(), 'quorate-affected-'))
    onTestFinished(() => rmSync(root, { recursive: true }))

    const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
    const git = (...args: string[]) => execFileSync('git', [...identity, ...args], { cwd: root })
    const commit = (...names: string[]) => {
      for (const name of names) writeFileSync(join(root, name), name)
      git('add', '.')
      git('commit', '--quiet', '--no-gpg-sign', '--message', 'Add files')
    }

    git('init', '--quiet', '--initial-branch=main')
    commit('edited', 'moved', 'same')
    return { root, git, commit }
  }

  it('are those of this branch, whether they are committed or not', () => {
    const { root, git, commit } = createClone()
    commit('only on main')
    git('checkout', '--quiet', '-b', 'work', 'HEAD~1')
    commit('committed')
    git('mv', 'moved', 'renamed')
    for (const name of ['edited', 'new ü']) writeFileSync(join(root, name), '')

    const uncommitted = ['edited', 'moved', 'new ü', 'renamed']
    expect(listChangedFiles(root, 'HEAD')).toEqual(uncommitted)
    expect(listChangedFiles(root, 'main')).toEqual(['committed', ...uncommitted])
  })

  it('need a commit that exists', () => {
    expect(() => listChangedFiles(createClone().root, 'none')).toThrow('cannot compare with none')
  })
})
