import { causesOf } from '../../check/causes.js'
import type { CheckResult } from '../../model/check.js'
import { isNoWorse } from '../../model/excused.js'
import { allSteps, type Plan } from '../../model/plan.js'
import { problem } from '../../model/problem.js'
import { checksWithout, failuresOf } from './baseline.js'
import type { Context } from './context.js'
import { failedBefore } from './excuses.js'

/**
 * Tells the operator what the change works around: absent workers, failures that it does not
 * repair, edits that it keeps.
 */
export const warnOfBaseline = (
  { baseline, options: { emit, excused } }: Context,
  plan: Plan,
): void => {
  const severity = 'warning'
  const { kind } = baseline.intent
  if (kind !== 'apply' && kind !== 'maintenance') return

  for (const machine of excused.workers) {
    emit({ type: 'warned', problem: problem('worker-left-out', {}, { machine, severity }) })
  }

  const failures = failuresOf(baseline).filter(
    (result) => result.verdict === 'False' && excused.claims[result.id] !== undefined,
  )
  for (const { result } of causesOf(failures)) {
    if (result.problem) emit({ type: 'warned', problem: { ...result.problem, severity } })
  }

  for (const { edits = [], machine } of allSteps(plan)) {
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
  { baseline, options, session }: Context,
  checks?: readonly CheckResult[],
): Promise<void> => {
  if (baseline.checks.length === 0 || options.signal.aborted) return

  const before = { ...failedBefore(baseline), workers: options.excused.workers }
  const after = checks ?? (await checksWithout(await session(), before.workers))
  const regressions = after.filter((result) => !isNoWorse(before, result))

  for (const { result } of causesOf(regressions)) {
    const { claim, evidence } = result
    options.emit({
      type: 'warned',
      problem: problem('worse-than-before', { claim, evidence }, { severity: 'warning' }),
    })
  }
}
