import { readdirSync, readFileSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'

const src = resolve(import.meta.dirname, '../../src')
const allFiles = readdirSync(src, { recursive: true, encoding: 'utf8' })

/** Everything that these modules load: their static imports, without types and import(). */
const listLoadedModules = (...entries: string[]) => {
  const files = new Set<string>()
  const packages = new Set<string>()

  const walk = (file: string): void => {
    if (files.has(file)) return

    files.add(file)
    for (const match of readFileSync(file, 'utf8').matchAll(
      /^(?:import|export)\s+(?!type\b)(?:[^'"]*?\sfrom\s+)?'([^']+)'/gm,
    )) {
      const target = match[1] ?? ''
      const names = match[0].replace(/^[^{]*\{|\}.*$/gs, '')
      const onlyTypes =
        match[0].includes('{') &&
        names.split(',').every((name) => !name.trim() || name.trim().startsWith('type '))
      if (onlyTypes) continue

      if (target.startsWith('.')) walk(resolve(dirname(file), target.replace(/\.js$/, '.ts')))
      else packages.add(target)
    }
  }

  for (const entry of entries) walk(resolve(src, entry))
  return {
    files: [...files].map((file) => relative(src, file)),
    packages: [...packages].filter((name) => !name.startsWith('node:')),
  }
}

describe('quorate --help', () => {
  const { files, packages } = listLoadedModules('cli/main.ts', 'cli/run-process.ts')
  it('loads the table of commands', () => expect(files).toContain('cli/commands/up.ts'))
  it('loads no package except the parser and the widths of characters', () =>
    expect(packages).toEqual(['commander', 'fast-string-width']))
  it('loads nothing of --debug', () =>
    expect(files.filter((file) => /trace|debug/.test(file))).toEqual([]))

  it('loads only cli/, base/ and plain data', () => {
    expect(files.filter((file) => !/^(cli|base)\//.test(file))).toEqual([
      'model/problem.ts',
      'model/problem-codes.ts',
      'config/lab-memory.ts',
      'model/hint-context.ts',
      'config/versions.ts',
      'model/check.ts',
      'model/component.ts',
    ])
  })
})

it('the index of the operations loads none of them', () => {
  expect(listLoadedModules('operate/index.ts').files).toEqual(['operate/index.ts'])
})

const problemTexts = 'model/problem-texts'
const changes = ['operate/reconcile/', 'operate/change/path', 'drill/', 'preflight/']
const sessions = ['operate/access/session', 'steps/', 'check/', 'client/http', 'drain/']

describe.each([
  { command: 'ssh', unneeded: [...changes, ...sessions, problemTexts, 'doctor/', 'pki/pki'] },
  { command: 'kubectl', unneeded: [...changes, ...sessions, problemTexts, 'doctor/'] },
  {
    command: 'status',
    later: ['operate/access/session.ts'],
    unneeded: [...changes, problemTexts, 'doctor/', 'steps/move-pods'],
  },
  { command: 'plan', unneeded: ['doctor/', 'drill/drill'] },
  { command: 'doctor', unneeded: [...changes, ...sessions, problemTexts, 'lab/', 'config/load'] },
])('quorate $command', ({ command, later = [], unneeded }) => {
  const { files } = listLoadedModules(`operate/commands/${command}.ts`, ...later)

  it.each(unneeded)('loads nothing of %s', (prefix) => {
    expect(allFiles.some((file) => file.startsWith(prefix))).toBe(true)
    expect(files.filter((file) => file.startsWith(prefix))).toEqual([])
  })
})
