import { readFileSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'

const src = resolve(import.meta.dirname, '../../src')

/**
 * Everything that `quorate --help` loads: static imports from main.ts on, without types and
 * import().
 */
const listLoadedModules = () => {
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

  walk(resolve(src, 'cli/main.ts'))
  return {
    files: [...files].map((file) => relative(src, file)),
    packages: [...packages].filter((name) => !name.startsWith('node:')),
  }
}

describe('quorate --help', () => {
  const { files, packages } = listLoadedModules()
  it('loads the table of commands', () => expect(files).toContain('cli/commands/up.ts'))
  it('loads no package except the parser', () => expect(packages).toEqual(['commander']))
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
