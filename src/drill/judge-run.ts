import { problemError } from '../model/problem.js'
import { type RecordedFault, readRun } from './history/store.js'
import { evaluateRecorded } from './judge-fault.js'
import { type DrillHead, notDrilled, type PlannedFault } from './record.js'
import { evaluateApplications } from './report/application-verdict.js'
import { assembleReport } from './report/assemble.js'
import type { DrillReport, FaultReport } from './report/drill-report.js'
import { withFixedTiming } from './report/former-timing.js'
import { mergeRepeats } from './report/repeats.js'
import { evaluateFault } from './report/verdict.js'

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

const unrecorded = (planned: PlannedFault, why: string): FaultReport => {
  const unjudged = notDrilled(planned, why)
  return {
    ...unjudged,
    ...evaluateFault(unjudged),
    verdict: 'not-evaluated',
    reasons: [{ kind: 'not-run', says: why }],
  }
}

const whyMissing = (head: DrillHead): string => {
  if (head.state === 'interrupted') return 'the drill was interrupted before it'
  if (head.state === 'failed') return 'the drill ended before it'
  return 'the drill ended before this fault, for an unknown reason'
}

const notesOf = (head: DrillHead, missing: number): string[] => {
  const notes: string[] = []
  if (head.state === 'open') {
    notes.push('the run is incomplete: the drill that recorded it was killed, or is still at work')
  }
  if (head.state === 'interrupted') notes.push('the run is incomplete: it was interrupted')
  if (missing > 0) {
    notes.push(`${missing} of ${head.planned.length} planned faults were not drilled to their end`)
  }

  return notes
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
  const { head: plain, faults: recorded } = await readRun(directory)
  const head = plain as DrillHead
  if (!Array.isArray(head.planned)) {
    throw problemError('no-recorded-run', { directory, reason: 'it records no drill' })
  }

  const byNumber = new Map<number, RecordedFault>(recorded.map((one) => [one.n, one]))
  const runs = new Map<string, FaultReport[]>()
  let missing = 0

  for (const planned of head.planned) {
    const found = byNumber.get(planned.n)
    const evaluated = found ? await evaluateRecorded(found) : undefined
    const report = evaluated ?? unrecorded(planned, whyMissing(head))
    if (report.reasons.some((reason) => reason.kind === 'not-run')) missing++
    options.onFault?.(report)

    const key = `${planned.id} ${planned.zone ?? planned.machine ?? ''}`
    runs.set(key, [...(runs.get(key) ?? []), report])
  }

  const faults = [...runs.values()].map(mergeRepeats)
  const report = assembleReport(
    {
      quorate: head.quorate,
      cluster: head.about,
      timing: withFixedTiming(head.timing),
      computer: head.computer,
      ...(head.load ? { load: head.load } : {}),
      ...(head.untried ? { untried: head.untried } : {}),
      ...(head.applications
        ? { applications: evaluateApplications(head.applications, faults) }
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
    complete: head.state === 'done' && missing === 0,
    notes: notesOf(head, missing),
  }
}
