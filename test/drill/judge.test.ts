import { cpSync } from 'node:fs'
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runDrill } from '../../src/drill/drill.js'
import { type EvaluatedRun, evaluateRun } from '../../src/drill/evaluate-run.js'
import type { FinalState } from '../../src/drill/history/index.js'
import { parseReport } from '../../src/drill/report/json.js'
import { writeReports } from '../../src/drill/write-reports.js'
import { FakeEnvironment } from './support/fake-environment.js'

const now = Date.parse('2030-01-01T00:00:00Z')
const evaluate = (directory: string): Promise<EvaluatedRun> => evaluateRun(directory, { now })

const verdictOf = (run: EvaluatedRun, id: string): string | undefined =>
  run.report.faults.find((fault) => fault.id === id)?.verdict

const whyOf = (run: EvaluatedRun, id: string): string =>
  run.report.faults
    .find((fault) => fault.id === id)
    ?.reasons.map((reason) => reason.says)
    .join('; ') ?? ''

let base: string
let recorded: string
/** The directory after a `kill -9` during the second fault. */
let killed: string

beforeAll(async () => {
  base = await mkdtemp(join(tmpdir(), 'judge-'))
  recorded = join(base, 'run')
  killed = join(base, 'killed')

  const onInject = (): void => {
    // The drill stands still during the copy, but files that are being written disappear.
    cpSync(recorded, killed, { recursive: true, filter: (path) => !path.includes('.new-') })
  }

  await runDrill(
    new FakeEnvironment({
      'proxy-kill': { outageMs: 60, onInject },
      'quorum-lost': { outageMs: Number.POSITIVE_INFINITY },
    }),
    {
      directory: recorded,
      quorate: '0.0.0',
      select: { only: ['proxy-kill', 'keepalived-kill'] },
      seed: 1,
      baselineMs: 250,
      pace: { holdMs: 350, settleMs: 120 },
      emit: () => {},
      signal: new AbortController().signal,
      now: () => now,
    },
  )
})

afterAll(() => rm(base, { recursive: true, force: true }))

/** Copies the recorded run and changes one file of one fault. */
const changed = async (
  name: string,
  fault: string,
  file: string,
  change: (text: string) => string,
): Promise<string> => {
  const copy = join(base, name)
  await cp(recorded, copy, { recursive: true })

  const path = join(copy, 'faults', fault, file)
  await writeFile(path, change(await readFile(path, 'utf8')))
  return copy
}

const proxy = '002-proxy-kill'

describe('judging a recorded run', () => {
  it('passes a complete run', async () => {
    const run = await evaluate(recorded)
    expect(run.complete).toBe(true)
    expect(run.report.faults.map((fault) => fault.verdict)).toEqual([
      'pass',
      'pass',
      'pass',
      'pass',
    ])
  })

  it('detects a write that is missing in the final data of one etcd member', async () => {
    const copy = await changed('lost', proxy, 'final-etcd-cp-2.json', (text) => {
      const final = JSON.parse(text) as FinalState
      const [first = ''] = Object.keys(final.items)
      delete final.items[first]
      return JSON.stringify(final)
    })

    const run = await evaluate(copy)
    expect(verdictOf(run, 'proxy-kill')).toBe('fail')
    expect(verdictOf(run, 'keepalived-kill')).toBe('pass')

    const found = run.report.faults
      .find((fault) => fault.id === 'proxy-kill')
      ?.safety.properties.find((property) => property.verdict === 'violated')
    expect(found?.property).toBe('acknowledged-writes-present')
    expect(found?.witness?.operations).toHaveLength(1)
  })

  it('detects a missing watch event', async () => {
    const copy = await changed('skipped', proxy, 'watch.ndjson', (text) => {
      const lines = text.split('\n')
      lines.splice(5, 1)
      return lines.join('\n')
    })

    expect(verdictOf(await evaluate(copy), 'proxy-kill')).toBe('fail')
  })

  it('does not pass a fault without a recorded end, proof or samples', async () => {
    const unended = await changed('unended', proxy, 'timeline.json', (text) =>
      text.replace('"state": "done"', '"state": "open"'),
    )
    expect(verdictOf(await evaluate(unended), 'proxy-kill')).toBe('not-evaluated')

    const unproven = await changed('unproven', proxy, 'timeline.json', (text) =>
      text.replace('"proven": true', '"proven": false'),
    )
    expect(whyOf(await evaluate(unproven), 'proxy-kill')).toContain('was not confirmed')
    expect(verdictOf(await evaluate(unproven), 'proxy-kill')).toBe('not-evaluated')

    const unsampled = await changed('unsampled', proxy, 'samples.ndjson', () => '')
    expect(verdictOf(await evaluate(unsampled), 'proxy-kill')).toBe('not-evaluated')
  })

  it('reports a killed run as incomplete, and passes no fault that was not drilled', async () => {
    const run = await evaluate(killed)
    expect(run.complete).toBe(false)
    expect(run.notes.join()).toContain('killed')
    expect(run.report.faults.map((fault) => [fault.id, fault.verdict])).toEqual([
      ['no-fault', 'pass'],
      ['proxy-kill', 'not-evaluated'],
      ['keepalived-kill', 'not-evaluated'],
      ['quorum-lost', 'not-evaluated'],
    ])
    expect(run.report.score.because.join()).toContain('controls were not run')
    expect(run.report.domains.every((domain) => domain.verdict !== 'proven')).toBe(true)
  })

  it('writes reports with the same content', async () => {
    const run = await evaluate(recorded)
    const files = await writeReports(recorded, run.report)
    expect(parseReport(await readFile(files.json, 'utf8'), files.json).score).toEqual(
      run.report.score,
    )
    expect(await readFile(files.html, 'utf8')).toContain('Proxy killed on the virtual IP holder')
    expect(await readFile(files.junit, 'utf8')).toContain('<testsuite')
  })

  it('rejects missing and damaged runs', async () => {
    await expect(evaluate(join(base, 'nowhere'))).rejects.toMatchObject({
      problem: { code: 'Q6901' },
    })

    const copy = await changed('damaged', proxy, 'timeline.json', (text) => text.slice(0, 50))
    await expect(evaluate(copy)).rejects.toMatchObject({ problem: { code: 'Q6902' } })
  })
})
