import { cpSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { evaluateRecordedFault } from '../../src/drill/evaluate-fault.js'
import { readRun } from '../../src/drill/history/store.js'
import type { FaultReport, ProbeResult } from '../../src/drill/report/drill-report.js'
import { evaluateControls } from '../../src/drill/report/verdict.js'
import type { EventBody } from '../../src/model/event.js'
import { start } from './command.js'
import { median } from './figures.js'

/** Prints one line on standard error for each finished fault and each warning. */
export const logDrillEvent = (event: EventBody): void => {
  if (event.type === 'drill.fault.done') {
    console.error(
      `  ${event.n}/${event.of} ${event.fault}: ${Math.round(event.spanMs)} ms, longest ${Math.round(event.longestMs)} ms, ${event.verdict}`,
    )
  } else if (event.type === 'note' && event.level === 'warning') {
    console.error(`  ! ${event.text}`)
  }
}

/**
 * Runs quorate like a user, with the state directory of this process, and prints its events. Throws
 * if the exit status is not expected.
 */
export const quorate = async (
  args: readonly string[],
  expected: readonly number[] = [0],
): Promise<void> => {
  const child = start(args)
  let err = ''
  child.stderr.on('data', (chunk: Buffer) => {
    err = (err + chunk.toString('utf8')).slice(-4000)
  })
  createInterface({ input: child.stdout }).on('line', (line) => {
    if (line.startsWith('{"v":1')) logDrillEvent(JSON.parse(line) as EventBody)
  })

  const exit = await new Promise<number>((resolve) =>
    child.once('close', (code) => resolve(code ?? 137)),
  )
  if (!expected.includes(exit)) {
    throw new Error(`quorate ${args.join(' ')} ended with ${exit}\n${err}`)
  }
}

/** Throws unless both controls passed, because the other figures of such a drill mean nothing. */
export const requireControls = (runs: readonly FaultReport[]): void => {
  if (evaluateControls(runs) === 'passed') return

  const reasons = runs.flatMap(({ id, control, reasons }) =>
    control ? reasons.map(({ says }) => `${id}: ${says}`) : [],
  )
  throw new Error(
    `could not measure: ${reasons.join('; ') || 'the drill ended before its last control'}`,
  )
}

/** Copies a drill's records out of the scratch directory, so that a failure can be examined. */
const keepRecords = (out: string): void => {
  const copy = resolve('.quorate/failed-drills', `${basename(out)}-${Date.now()}`)
  cpSync(out, copy, { recursive: true })
  console.error(`  a fault has failed: the records are in ${copy}`)
}

/**
 * Drills a running cluster. Returns the report of every run of every fault, calculated from its
 * records, which stay in `out`. Throws if a control did not pass.
 */
export const drill = async (
  file: string,
  faults: readonly string[],
  repeat: number,
  out: string,
  extraArgs: readonly string[] = [],
): Promise<FaultReport[]> => {
  const args = [
    'drill',
    file,
    '--only',
    faults.join(','),
    '--repeat',
    String(repeat),
    '--zone',
    'a',
    '--seed',
    '1',
    '--out',
    out,
    ...extraArgs,
  ]

  // 4 = a limit was exceeded, which is what this measures.
  await quorate([...args, '-o', 'events'], [0, 4])
  const records = await readRun(out)
  const reports: FaultReport[] = []
  for (const record of records.faults) {
    const fault = await evaluateRecordedFault(record)
    if (fault) reports.push(fault)
  }

  if (reports.some(({ verdict }) => verdict === 'fail')) keepRecords(out)

  requireControls(reports)
  return reports
}

const findWorstResult = (fault: FaultReport, probe: string): ProbeResult | undefined =>
  fault.measured
    .filter((result) => result.probe === probe || result.probe.startsWith(`${probe}: `))
    .sort((a, b) => b.spanMs - a.spanMs)[0]

/** Outages of one class of clients over all runs of one fault, in milliseconds. */
export interface Row {
  fault: string
  probe: string
  n: number
  /** From the first to the last failed request. */
  span: { median: number; min: number; max: number }
  /** Longest period of failed requests. */
  longest: { median: number; min: number; max: number }
  /** Number of requests on new connections, in all runs, that failed again after one retry. */
  failedAfterRetry: number
  /**
   * Runs in which the service returned only with the revert, so that the outage would have lasted
   * longer.
   */
  untilRevert: number
  /** Largest uncertainty of a span. */
  resolutionMs: number
  verdicts: Record<string, number>
}

const spread = (values: readonly number[]): Row['span'] => ({
  median: median(values),
  min: Math.min(...values),
  max: Math.max(...values),
})

/** Undefined if there are no valid runs. */
export const buildOutageRow = (
  fault: string,
  runs: readonly FaultReport[],
  probe = 'new connection',
): Row | undefined => {
  // A fault without a verified effect, or without enough requests, measured nothing.
  const validRuns = runs.filter(
    (run) =>
      run.id === fault &&
      run.effectProof.proven &&
      !run.reasons.some(({ kind }) => kind === 'not-run' || kind === 'too-few-samples'),
  )

  const results = validRuns
    .flatMap((run) => findWorstResult(run, probe) ?? [])
    .filter((result) => result.total > 0)
  if (results.length === 0) return undefined

  const verdicts: Record<string, number> = {}
  for (const { verdict } of validRuns) verdicts[verdict] = (verdicts[verdict] ?? 0) + 1
  return {
    fault,
    probe,
    n: results.length,
    span: spread(results.map((result) => result.spanMs)),
    longest: spread(results.map((result) => result.longestMs)),
    failedAfterRetry: validRuns.reduce(
      (sum, run) => sum + (findWorstResult(run, 'new connection, one retry')?.failed ?? 0),
      0,
    ),
    untilRevert: validRuns.filter(({ reasons, predicted: { probe: main } }) =>
      reasons.some(
        ({ kind, client = main }) => kind === 'service-never-returned' && client === main,
      ),
    ).length,
    resolutionMs: Math.max(...results.map((result) => result.uncertaintyMs)),
    verdicts,
  }
}

/** Like `buildOutageRow`, but throws unless the fault has `repeat` valid runs. */
export const requireRow = (
  fault: string,
  runs: readonly FaultReport[],
  repeat: number,
  probe?: string,
): Row => {
  const row = buildOutageRow(fault, runs, probe)
  if (!row || row.n < repeat) {
    throw new Error(`could not measure ${fault}: ${row?.n ?? 0} of ${repeat} runs are valid`)
  }
  return row
}

/** Formats a median with its range, such as `1060 (880..2360)`. */
export const formatSpread = (range: Row['span']): string => {
  const ms = (value: number): string => `${Math.round(value)}`
  return range.min === range.max
    ? ms(range.median)
    : `${ms(range.median)} (${ms(range.min)}..${ms(range.max)})`
}
