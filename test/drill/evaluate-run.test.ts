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

const getVerdict = (run: EvaluatedRun, id: string): string | undefined =>
  run.report.faults.find((fault) => fault.id === id)?.verdict

const describeReasons = (run: EvaluatedRun, id: string): string =>
  run.report.faults
    .find((fault) => fault.id === id)
    ?.reasons.map((reason) => reason.says)
    .join('; ') ?? ''

let baseDir: string
let recordedDir: string
/** The directory after a `kill -9` during the second fault. */
let killedDir: string

beforeAll(async () => {
  baseDir = await mkdtemp(join(tmpdir(), 'evaluate-run-'))
  recordedDir = join(baseDir, 'run')
  killedDir = join(baseDir, 'killed')

  const onInject = (): void => {
    // The drill is blocked during the copy, but files that are being written disappear.
    cpSync(recordedDir, killedDir, { recursive: true, filter: (path) => !path.includes('.new-') })
  }

  await runDrill(
    new FakeEnvironment({
      'proxy-kill': { outageMs: 60, onInject },
      'quorum-lost': { outageMs: Number.POSITIVE_INFINITY },
    }),
    {
      directory: recordedDir,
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

afterAll(() => rm(baseDir, { recursive: true, force: true }))

/** Copies the recorded run and changes one file of one fault. */
const copyWithEdit = async (
  name: string,
  fault: string,
  file: string,
  change: (text: string) => string,
): Promise<string> => {
  const copy = join(baseDir, name)
  await cp(recordedDir, copy, { recursive: true })

  const path = join(copy, 'faults', fault, file)
  await writeFile(path, change(await readFile(path, 'utf8')))
  return copy
}

const proxyFault = '002-proxy-kill'

describe('evaluating a recorded run', () => {
  it('passes a complete run', async () => {
    const run = await evaluate(recordedDir)

    expect(run.complete).toBe(true)
    expect(run.report.faults.map((fault) => fault.verdict)).toEqual([
      'pass',
      'pass',
      'pass',
      'pass',
    ])
  })

  it('detects a write that is missing in the final data of one etcd member', async () => {
    const copy = await copyWithEdit('lost', proxyFault, 'final-etcd-cp-2.json', (text) => {
      const final = JSON.parse(text) as FinalState
      const [first = ''] = Object.keys(final.items)
      delete final.items[first]
      return JSON.stringify(final)
    })

    const run = await evaluate(copy)
    expect(getVerdict(run, 'proxy-kill')).toBe('fail')
    expect(getVerdict(run, 'keepalived-kill')).toBe('pass')

    const violation = run.report.faults
      .find((fault) => fault.id === 'proxy-kill')
      ?.safety.properties.find((property) => property.verdict === 'violated')
    expect(violation?.property).toBe('acknowledged-writes-present')
    expect(violation?.witness?.operations).toHaveLength(1)
  })

  it('detects a missing watch event', async () => {
    const copy = await copyWithEdit('skipped', proxyFault, 'watch.ndjson', (text) => {
      const lines = text.split('\n')
      lines.splice(5, 1)
      return lines.join('\n')
    })
    expect(getVerdict(await evaluate(copy), 'proxy-kill')).toBe('not-evaluated')

    // If the server had skipped the event, the drill would not have counted it either.
    const countsPath = join(copy, 'faults', proxyFault, 'counts.json')
    const counts = JSON.parse(await readFile(countsPath, 'utf8'))
    await writeFile(countsPath, JSON.stringify({ ...counts, watches: counts.watches - 1 }))

    expect(getVerdict(await evaluate(copy), 'proxy-kill')).toBe('fail')
  })

  it('does not pass a fault without a recorded end, proof or samples', async () => {
    const withoutEnd = await copyWithEdit('unended', proxyFault, 'timeline.json', (text) =>
      text.replace('"state": "done"', '"state": "open"'),
    )
    expect(getVerdict(await evaluate(withoutEnd), 'proxy-kill')).toBe('not-evaluated')

    const withoutProof = await copyWithEdit('unproven', proxyFault, 'timeline.json', (text) =>
      text.replace('"proven": true', '"proven": false'),
    )
    expect(describeReasons(await evaluate(withoutProof), 'proxy-kill')).toContain(
      'was not confirmed',
    )
    expect(getVerdict(await evaluate(withoutProof), 'proxy-kill')).toBe('not-evaluated')

    const withoutSamples = await copyWithEdit('unsampled', proxyFault, 'samples.ndjson', () => '')
    expect(getVerdict(await evaluate(withoutSamples), 'proxy-kill')).toBe('not-evaluated')
  })

  it('reports a killed run as incomplete, and passes no fault that was not drilled', async () => {
    const run = await evaluate(killedDir)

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
    const run = await evaluate(recordedDir)
    const files = await writeReports(recordedDir, run.report)

    expect(parseReport(await readFile(files.json, 'utf8'), files.json).score).toEqual(
      run.report.score,
    )
    expect(await readFile(files.html, 'utf8')).toContain('Proxy killed on the virtual IP holder')
    expect(await readFile(files.junit, 'utf8')).toContain('<testsuite')
  })

  it('rejects missing and damaged runs', async () => {
    await expect(evaluate(join(baseDir, 'nowhere'))).rejects.toMatchObject({
      problem: { code: 'Q6901' },
    })

    const copy = await copyWithEdit('damaged', proxyFault, 'timeline.json', (text) =>
      text.slice(0, 50),
    )
    await expect(evaluate(copy)).rejects.toMatchObject({ problem: { code: 'Q6902' } })
  })
})
