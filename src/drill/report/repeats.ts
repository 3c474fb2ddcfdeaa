import type { ApplicationResult } from './application-report.js'
import { resultsOf } from './application-verdict.js'
import type { FaultReport } from './drill-report.js'
import { plural } from './format.js'
import { headlineOf } from './verdict.js'

const severity: Record<ApplicationResult['verdict'], number> = {
  pass: 0,
  'not-evaluated': 1,
  fail: 2,
}

/**
 * An application may have failed in another run than the one that is shown, because each run
 * chooses its own machine.
 */
const worstResult = (shown: ApplicationResult, runs: readonly FaultReport[]): ApplicationResult =>
  resultsOf(shown.url, runs).reduce(
    (worst, { result }) => (severity[result.verdict] > severity[worst.verdict] ? result : worst),
    shown,
  )

/**
 * Merges several runs of one fault into one report. The figures and the timeline are those of a
 * failed run if there is one, otherwise those of the median run. One failed run makes the fault
 * fail. A run that could not be evaluated counts only if no other could. Throws RangeError without
 * runs.
 */
export const mergeRepeats = (runs: readonly FaultReport[]): FaultReport => {
  const span = (one: FaultReport): number => headlineOf(one)?.spanMs ?? 0
  const failed = runs.filter((run) => run.verdict === 'fail')
  const evaluated = runs.filter((run) => run.verdict !== 'not-evaluated')
  const from = [...(failed.length > 0 ? failed : evaluated.length > 0 ? evaluated : runs)].sort(
    (a, b) => span(a) - span(b),
  )
  const shown = from[failed.length > 0 ? from.length - 1 : from.length >> 1]
  if (!shown) throw new RangeError('no runs to merge')
  if (runs.length === 1) return shown

  const reasons = [...shown.reasons]
  if (failed.length > 0) {
    reasons.push({
      kind: 'repeat-failed',
      says: `${failed.length} of ${plural(runs.length, 'run')} failed; the worst is shown`,
    })
  }

  return {
    ...shown,
    safety: {
      ...shown.safety,
      acknowledgedWrites: runs.reduce((sum, one) => sum + one.safety.acknowledgedWrites, 0),
    },
    reasons,
    ...(shown.applications
      ? { applications: shown.applications.map((result) => worstResult(result, runs)) }
      : {}),
    repeats: runs.map((run) => {
      const probe = headlineOf(run)
      return {
        victim: run.victim.machines.join(', '),
        longestMs: probe?.longestMs ?? 0,
        spanMs: probe?.spanMs ?? 0,
        failed: probe?.failed ?? 0,
        total: probe?.total ?? 0,
        verdict: run.verdict,
      }
    }),
  }
}
