import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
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
const loadProblems = (name: string): Problem[] => {
  const previousDirectory = process.cwd()
  process.chdir(directory)
  try {
    return loadCluster(readFileSync(name, 'utf8'), name).problems
  } finally {
    process.chdir(previousDirectory)
  }
}

/** The problem as users read it, with the marked text of the file. */
const formatProblem = (problem: Problem, text: string): string => {
  const { message, remedy } = getProblemTexts(problem)
  const line = text.split('\n')[(problem.at?.line ?? 0) - 1] ?? ''
  const marked = line.slice((problem.at?.column ?? 1) - 1).split(/(?<=[\]}]),?|, | #|: /)[0]
  return `  ${problem.severity} ${problem.code} ${problem.at?.line}:${problem.at?.column} ${marked}\n    ${message}\n    next: ${remedy}\n`.replaceAll(
    directory,
    '',
  )
}

describe('files with one mistake each', () => {
  it('are reported by code, severity, line, column, message and hint', async () => {
    const reports = names.map((name) => {
      const text = readFileSync(`${directory}${name}`, 'utf8')
      return `${name}\n${loadProblems(name)
        .map((problem) => formatProblem(problem, text))
        .join('')}`
    })

    await expect(reports.join('\n')).toMatchFileSnapshot('../fixtures/config/problems.txt')
  })

  it.each(names)('%s has one problem', (name) => {
    // A mistake and its consequences are reported as one problem, otherwise users would correct the
    // wrong part.
    expect(loadProblems(name)).toHaveLength(1)
  })

  it('leave no placeholder unfilled', () => {
    for (const problem of names.flatMap(loadProblems)) {
      const { message, remedy } = getProblemTexts(problem)
      expect(`${problem.code} ${message} ${remedy}`).not.toMatch(/\{\w+\}|undefined/)
    }
  })

  it('cover every code of the file', () => {
    const reportedCodes = new Set(names.flatMap(loadProblems).map((problem) => problem.code))
    // Other tests cover codes about several files, and about unreadable files.
    const coveredElsewhere = fileCodes.filter((code) => code === 'Q1009' || code.startsWith('Q16'))
    expect(fileCodes.filter((code) => !reportedCodes.has(code))).toEqual(coveredElsewhere)
  })
})

describe('error code explanations', () => {
  it.each(fileCodes)('%s has a cause and a hint', (code) => {
    const entry = codes[code] as (typeof codes)[string]
    expect(entry.explain.length).toBeGreaterThan(60)
    expect(entry.remedy).not.toBe('')
    expect(entry.exit).toBe(2)
    expect(entry.message.endsWith('.')).toBe(false)
  })
})
