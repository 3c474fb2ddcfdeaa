import { problemError } from '../model/problem.js'
import { buildNotRunReport, evaluateRecordedFault } from './evaluate-fault.js'
import { type RecordedFault, readRun } from './history/store.js'
import type { DrillHead } from './record.js'
import { evaluateApplications } from './report/application-verdict.js'
import { assembleReport } from './report/assemble.js'
import type { DrillReport, FaultReport } from './report/drill-report.js'
import { mergeRepeats } from './report/repeats.js'

export interface EvaluatedRun {
  report: DrillReport
  head: DrillHead
  /** Every planned fault was drilled completely. */
  complete: boolean
  /** Descriptions of what is missing. */
  notes: string[]
}

export interface EvaluateRunOptions {
  /** Current time in milliseconds since the epoch: old drills have less weight. */
  now: number
  against?: { report: DrillReport; name: string }
  /** Called after each evaluated fault. */
  onFault?: (report: FaultReport) => void
}

const explainMissingRecord = (head: DrillHead): string => {
  if (head.state === 'interrupted') return 'the drill was interrupted before it'
  if (head.state === 'failed') return 'the drill ended before it'
  return 'the drill ended before this fault, for an unknown reason'
}

const buildNotes = (head: DrillHead, incompleteCount: number): string[] => {
  const notes: string[] = []
  if (head.state === 'open') {
    notes.push('the run is incomplete: the drill that recorded it was killed, or is still running')
  }
  if (head.state === 'interrupted') notes.push('the run is incomplete: it was interrupted')
  if (incompleteCount > 0) {
    notes.push(
      `${incompleteCount} of ${head.planned.length} planned faults were not drilled to their end`,
    )
  }

  return notes
}

/** Evaluates every planned fault, and merges the repetitions of a fault into one report. */
const evaluatePlannedFaults = async (
  head: DrillHead,
  records: readonly RecordedFault[],
  options: EvaluateRunOptions,
): Promise<{ faults: FaultReport[]; incompleteCount: number }> => {
  const recordsByNumber = new Map(records.map((record) => [record.n, record]))
  const repetitionsByFault = new Map<string, FaultReport[]>()
  let incompleteCount = 0

  for (const planned of head.planned) {
    const record = recordsByNumber.get(planned.n)
    const recordedReport = record ? await evaluateRecordedFault(record) : undefined
    const report = recordedReport ?? buildNotRunReport(planned, explainMissingRecord(head))
    if (report.reasons.some((reason) => reason.kind === 'not-run')) incompleteCount++
    options.onFault?.(report)

    const key = `${planned.id} ${planned.zone ?? planned.machine ?? planned.role}`
    const repetitions = repetitionsByFault.get(key) ?? []
    repetitionsByFault.set(key, [...repetitions, report])
  }

  return { faults: [...repetitionsByFault.values()].map(mergeRepeats), incompleteCount }
}

/**
 * Evaluates a recorded run from its directory alone: all histories, faults and failure domains, and
 * the score. A planned fault without a record is listed as `not-evaluated`. Throws no-recorded-run
 * if there is no run, record-damaged for a damaged file, record-version-unsupported for another
 * format.
 */
export const evaluateRun = async (
  directory: string,
  options: EvaluateRunOptions,
): Promise<EvaluatedRun> => {
  const run = await readRun(directory)
  const head = run.head as DrillHead
  if (!Array.isArray(head.planned)) {
    throw problemError('no-recorded-run', { directory, reason: 'it records no drill' })
  }

  const { faults, incompleteCount } = await evaluatePlannedFaults(head, run.faults, options)
  const setup = {
    machines: head.about.machines,
    isLab: head.computer.lab,
    command: head.untried?.command ?? `quorate drill ${head.about.name}`,
  }

  const report = assembleReport(
    {
      quorate: head.quorate,
      cluster: head.about,
      timing: head.timing,
      computer: head.computer,
      ...(head.load ? { load: head.load } : {}),
      ...(head.untried ? { untried: head.untried } : {}),
      ...(head.notApplicable ? { notApplicable: head.notApplicable } : {}),
      ...(head.applications
        ? { applications: evaluateApplications(head.applications, faults, setup) }
        : {}),
      startedAt: head.startedAt,
      tookMs: head.tookMs ?? 0,
      seed: head.seed,
      ...(head.ended === undefined ? {} : { ended: head.ended }),
      faults,
      claims: head.claims ?? [],
      components: head.components,
    },
    { now: options.now, ...(options.against ? { against: options.against } : {}) },
  )

  return {
    report,
    head,
    complete: head.state === 'done' && incompleteCount === 0,
    notes: buildNotes(head, incompleteCount),
  }
}
