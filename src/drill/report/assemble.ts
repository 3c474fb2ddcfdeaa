import type { CheckResult } from '../../model/check.js'
import { compareReports } from './compare.js'
import { evaluateDomains, listFailureDomains } from './domains.js'
import type { DrillReport } from './drill-report.js'
import { calculateScore, listScoreFindings } from './score.js'
import { evaluateControls } from './verdict.js'

export interface ReportInput extends Omit<DrillReport, 'v' | 'domains' | 'score' | 'comparison'> {
  /** Checks about the live cluster after the last fault. They are part of the score. */
  claims: readonly CheckResult[]
  /** Components whose loss is drilled separately from whole machines: `etcd member`, `haproxy`. */
  components: readonly string[]
}

/**
 * Creates the whole report: evaluates every failure domain, calculates the score, and compares with
 * another run if there is one. Each fault already has its verdict (`evaluateFault`). `now` is
 * milliseconds since the epoch.
 */
export const assembleReport = (
  { claims: checks, components, ...results }: ReportInput,
  {
    now,
    against,
    maxAgeDays,
  }: { now: number; against?: { report: DrillReport; name: string }; maxAgeDays?: number },
): DrillReport => {
  const { faults, cluster, startedAt } = results
  const domains = evaluateDomains(listFailureDomains(cluster, components), faults)
  const score = calculateScore(
    domains,
    listScoreFindings(faults, checks, startedAt, cluster.apiOnly && results.untried?.command),
    {
      now,
      isPartial: results.notApplicable !== undefined,
      controls: evaluateControls(faults),
      ...(maxAgeDays === undefined ? {} : { maxAgeDays }),
    },
  )

  const report: DrillReport = { v: 1, ...results, domains, score }
  return against
    ? { ...report, comparison: compareReports(report, against.report, against.name) }
    : report
}
