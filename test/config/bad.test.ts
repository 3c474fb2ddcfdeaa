import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, describe as group, it } from 'vitest'
import { loadCluster } from '../../src/config/load.js'
import { codes, getProblemTexts } from '../../src/model/codes.js'
import type { Problem } from '../../src/model/problem.js'

const directory = fileURLToPath(new URL('../fixtures/config/', import.meta.url))
/** Every code about a cluster file. */
const fileCodes = Object.keys(codes).filter((code) => code.startsWith('Q1'))
const names = readdirSync(directory).filter((name) => name.endsWith('.yaml'))

/**
 * Loaded by its name without a directory, so that messages do not contain the path of this clone.
 * Other files next to it are still found.
 */
const problemsOf = (name: string): Problem[] => {
  const before = process.cwd()
  process.chdir(directory)
  try {
    return loadCluster(readFileSync(name, 'utf8'), name).problems
  } finally {
    process.chdir(before)
  }
}

/** The problem as users read it, with the marked text of the file. */
const shown = (one: Problem, text: string): string => {
  const { message, remedy } = getProblemTexts(one)
  const line = text.split('\n')[(one.at?.line ?? 0) - 1] ?? ''
  const marked = line.slice((one.at?.column ?? 1) - 1).split(/(?<=[\]}]),?|, | #|: /)[0]
  return `  ${one.severity} ${one.code} ${one.at?.line}:${one.at?.column} ${marked}\n    ${message}\n    next: ${remedy}\n`.replaceAll(
    directory,
    '',
  )
}

group('files with one mistake each', () => {
  it('are reported by code, severity, line, column, message and remedy', async () => {
    const page = names.map((name) => {
      const text = readFileSync(`${directory}${name}`, 'utf8')
      return `${name}\n${problemsOf(name)
        .map((problem) => shown(problem, text))
        .join('')}`
    })

    await expect(page.join('\n')).toMatchFileSnapshot('../fixtures/config/problems.txt')
  })

  it.each(names)('%s has one problem', (name) => {
    // A mistake and its consequences are reported as one problem, otherwise users would correct the
    // wrong part.
    expect(problemsOf(name)).toHaveLength(1)
  })

  it('leave no placeholder unfilled', () => {
    for (const one of names.flatMap(problemsOf)) {
      const { message, remedy } = getProblemTexts(one)
      expect(`${one.code} ${message} ${remedy}`).not.toMatch(/\{\w+\}|undefined/)
    }
  })

  it('cover every code of the file', () => {
    const seen = new Set(names.flatMap(problemsOf).map((one) => one.code))
    // Other tests cover codes about several files, and about unreadable files.
    const elsewhere = fileCodes.filter((code) => code === 'Q1009' || code.startsWith('Q16'))
    expect(fileCodes.filter((code) => !seen.has(code))).toEqual(elsewhere)
  })
})

group('pages of the codes', () => {
  it.each(fileCodes)('%s has a cause and a remedy', (code) => {
    const entry = codes[code] as (typeof codes)[string]
    expect(entry.explain.length).toBeGreaterThan(60)
    expect(entry.remedy).not.toBe('')
    expect(entry.exit).toBe(2)
    expect(entry.message.endsWith('.')).toBe(false)
  })
})
