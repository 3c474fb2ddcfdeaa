// Warnings based on the baseline, the cluster's health before a change: first what was already
// wrong, and afterwards what has become worse.

import { groupByRootCause } from '../../check/causes.js'
import type { CheckResult } from '../../model/check.js'
import { listPlannedSteps, type Plan } from '../../model/plan.js'
import { problem } from '../../model/problem.js'
import { isNoWorse } from '../../model/tolerated-failures.js'
import { getEtcdQuotaBytes } from '../../render/etcd.js'
import { type Baseline, listFailedChecks, runChecksWithout } from './baseline.js'
import type { ChangeContext } from './context.js'
import { getBaselineFailures } from './tolerated-failures.js'

const raisesEtcdQuota = ({ cluster, files: [running = cluster] }: Baseline): boolean =>
  getEtcdQuotaBytes(cluster) > getEtcdQuotaBytes(running)

/**
 * Tells the operator what the change works around: unreachable workers, failures that it does not
 * repair, manual edits that it keeps.
 */
export const warnOfBaseline = (
  { baseline, options: { emit, toleratedFailures } }: ChangeContext,
  plan: Plan,
): void => {
  const severity = 'warning'
  const { kind } = baseline.intent
  if (kind !== 'apply' && kind !== 'maintenance') return

  for (const machine of toleratedFailures.workers) {
    emit({ type: 'warned', problem: problem('worker-left-out', {}, { machine, severity }) })
  }

  const failures = listFailedChecks(baseline).filter(
    (result) =>
      result.verdict === 'False' && toleratedFailures.failedChecks[result.id] !== undefined,
  )
  for (const { result } of groupByRootCause(failures)) {
    if (result.id === 'etcd/space' && raisesEtcdQuota(baseline)) continue
    if (result.problem) emit({ type: 'warned', problem: { ...result.problem, severity } })
  }

  for (const { edits = [], machine } of listPlannedSteps(plan)) {
    for (const { of } of edits.filter(({ kept }) => kept)) {
      emit({
        type: 'warned',
        problem: problem('edit-kept', { of }, { ...(machine ? { machine } : {}), severity }),
      })
    }
  }
}

/**
 * Warns of each check that is worse than at the baseline. Uses the command's final `checks` if it
 * has any, and otherwise runs the checks now.
 */
export const compareWithBaseline = async (
  { baseline, options, session }: ChangeContext,
  checks?: readonly CheckResult[],
): Promise<void> => {
  if (baseline.checks.length === 0 || options.signal.aborted) return

  const before = { ...getBaselineFailures(baseline), workers: options.toleratedFailures.workers }
  const after = checks ?? (await runChecksWithout(await session(), before.workers))
  const regressions = after.filter((result) => !isNoWorse(before, result))

  for (const { result } of groupByRootCause(regressions)) {
    const { claim, evidence } = result
    options.emit({
      type: 'warned',
      problem: problem('worse-than-before', { claim, evidence }, { severity: 'warning' }),
    })
  }
}
