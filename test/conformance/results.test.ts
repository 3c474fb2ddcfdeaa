import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { formatResultLines, readResults, renderConformancePage, summarise } from './results.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-results-'))
afterAll(() => rmSync(dir, { recursive: true }))

const file = join(dir, 'results.jsonl')

const line = (name: string, state: string, reason?: string) =>
  `${JSON.stringify({ name, state, seconds: 1, reason })}\n`

describe('results of the conformance tests', () => {
  it('are the last one of each test, without the line that a killed process did not complete', () => {
    writeFileSync(
      file,
      `${line('a', 'failed', 'no')}${line('b', 'failed', '\nlate\nstack')}${line('a', 'passed')}{"name":"c","sta`,
    )

    const summary = summarise(
      { version: 'v1.36.3' },
      '2026-12-17',
      ['a', 'b', 'c'],
      readResults(file),
    )

    expect(summary).toMatchObject({
      passed: 1,
      failed: [{ name: 'b', reason: 'late' }],
      skipped: [],
      notRun: 1,
    })
  })

  it('are saved with one line for each test, and read again', () => {
    writeFileSync(
      file,
      `${line('b', 'failed', '\nlate\nstack')}${line('a', 'failed', 'no')}${line('a', 'passed')}`,
    )

    const saved = formatResultLines(readResults(file))
    expect(saved).toBe(
      '{"name":"a","state":"passed","seconds":1,"attempts":2}\n{"name":"b","state":"failed","seconds":1,"attempts":1,"reason":"late"}\n',
    )

    writeFileSync(file, saved)
    expect(formatResultLines(readResults(file))).toBe(saved)
  })

  it('count attempts over several runs, and the page shows them', () => {
    const old = '{"name":"old","state":"passed","seconds":1,"attempts":null}\n'
    writeFileSync(file, `${old}${line('a', 'failed', 'no')}${line('b', 'passed')}`)
    for (const state of ['failed', 'passed']) {
      writeFileSync(file, formatResultLines(readResults(file)) + line('a', state))
    }

    const summary = summarise(
      { version: 'v1.36.3' },
      '2026-12-17',
      ['a', 'b', 'old'],
      readResults(file),
    )

    expect(summary).toMatchObject({
      passed: 3,
      repeated: [{ name: 'a', attempts: 3 }],
      uncounted: 1,
    })
    expect(renderConformancePage([summary])).toMatch(
      /attempts of 1 tests were not recorded[\s\S]*\| a \| 3 \|/,
    )
  })

  it('are empty before the first run', () => {
    expect(readResults(join(dir, 'none')).size).toBe(0)
  })
})
