import type { CheckResult } from '../../model/check.js'
import { compareReports } from './compare.js'
import { domainsOf, evaluateDomains } from './domains.js'
import type { DrillReport } from './drill-report.js'
import { findingsOf, scoreOf } from './score.js'
import { controlsOf } from './verdict.js'

export interface Drilled extends Omit<DrillReport, 'v' | 'domains' | 'score' | 'comparison'> {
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
  { claims: checks, components, ...results }: Drilled,
  {
    now,
    against,
    maxAgeDays,
  }: { now: number; against?: { report: DrillReport; name: string }; maxAgeDays?: number },
): DrillReport => {
  const { faults, cluster, startedAt } = results
  const domains = evaluateDomains(domainsOf(cluster, components), faults)
  const score = scoreOf(domains, findingsOf(faults, checks, startedAt), {
    now,
    controls: controlsOf(faults),
    ...(maxAgeDays === undefined ? {} : { maxAgeDays }),
  })

  const report: DrillReport = { v: 1, ...results, domains, score }
  return against
    ? { ...report, comparison: compareReports(report, against.report, against.name) }
    : report
}
