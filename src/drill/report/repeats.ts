import type { ApplicationResult } from './application-report.js'
import { listApplicationResults } from './application-verdict.js'
import type { FaultReport } from './drill-report.js'
import { plural } from './format.js'
import { getPrimaryProbe } from './verdict.js'

const severity: Record<ApplicationResult['verdict'], number> = {
  pass: 0,
  'not-evaluated': 1,
  fail: 2,
}

const getLongestSpanMs = ({ measured }: ApplicationResult): number =>
  Math.max(0, ...measured.map(({ spanMs }) => spanMs))

const isWorse = (a: ApplicationResult, b: ApplicationResult): boolean =>
  a.verdict === b.verdict
    ? getLongestSpanMs(a) > getLongestSpanMs(b)
    : severity[a.verdict] > severity[b.verdict]

/**
 * Finds an application's worst result in all runs. Each run chooses its own victim, so an
 * application may have failed in a run other than the one that the report shows.
 */
const findWorstResult = (
  representative: ApplicationResult,
  runs: readonly FaultReport[],
): ApplicationResult => {
  const results = listApplicationResults(representative.url, runs).map(({ result }) => result)
  const worst = results.reduce((a, b) => (isWorse(b, a) ? b : a), representative)

  return results.some(({ hit }) => hit) ? { ...worst, hit: true } : worst
}

const getSpanMs = (run: FaultReport): number => getPrimaryProbe(run)?.spanMs ?? 0

const chooseRepresentativeRun = (runs: readonly FaultReport[]): FaultReport | undefined => {
  const sortedRuns = runs.toSorted((a, b) => getSpanMs(a) - getSpanMs(b))
  const worstFailure = sortedRuns.findLast((run) => run.verdict === 'fail')
  if (worstFailure) return worstFailure

  const evaluatedRuns = sortedRuns.filter((run) => run.verdict !== 'not-evaluated')
  const candidates = evaluatedRuns.length > 0 ? evaluatedRuns : sortedRuns
  return candidates[Math.floor(candidates.length / 2)]
}

/**
 * Merges several runs of one fault into one report. The figures and the timeline are those of a
 * failed run if there is one, otherwise those of the median run. One failed run makes the fault
 * fail. A run that could not be evaluated counts only if no other could. Throws RangeError without
 * runs.
 */
export const mergeRepeats = (runs: readonly FaultReport[]): FaultReport => {
  const representative = chooseRepresentativeRun(runs)
  if (!representative) throw new RangeError('no runs to merge')
  if (runs.length === 1) return representative

  const failedRuns = runs.filter((run) => run.verdict === 'fail')
  const reasons = [...representative.reasons]
  if (failedRuns.length > 0) {
    reasons.push({
      kind: 'repeat-failed',
      says: `${failedRuns.length} of ${plural(runs.length, 'run')} failed; the worst is shown`,
    })
  }

  return {
    ...representative,
    safety: {
      ...representative.safety,
      acknowledgedWrites: runs.reduce((sum, run) => sum + run.safety.acknowledgedWrites, 0),
    },
    reasons,
    ...(representative.applications
      ? { applications: representative.applications.map((result) => findWorstResult(result, runs)) }
      : {}),
    repeats: runs.map((run) => {
      const probe = getPrimaryProbe(run)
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
