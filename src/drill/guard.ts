import type { CheckResult } from '../model/check.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import type { DrillEnvironment } from './environment.js'

/**
 * A drill on real hosts affects their users, so it requires the typed name of the cluster. Labs
 * need no confirmation. Throws drill-not-confirmed.
 */
export const requireConfirmation = (
  lab: boolean,
  cluster: string,
  confirmed: string | undefined,
): void => {
  if (!lab && confirmed !== cluster) {
    throw problemError('drill-not-confirmed', { cluster, given: confirmed ?? 'nothing' })
  }
}

/**
 * Reverts faults that are still open and reports each one. Returns those that could not be
 * reverted.
 */
export const revertOpen = async (
  environment: DrillEnvironment,
  leftBy: string,
  emit: Emit,
): Promise<{ found: number; failed: string[] }> => {
  const found = await environment.undoOpenFaults()
  for (const { what, ok } of found) {
    emit({
      type: 'note',
      level: 'warning',
      text: ok ? `left by ${leftBy}, reverted: ${what}` : `faults may be left on ${what}`,
    })
  }

  return { found: found.length, failed: found.flatMap((one) => (one.ok ? [] : [one.what])) }
}

/**
 * Results from an unhealthy cluster mean nothing, and further faults could destroy it. Returns the
 * checks that do not hold; only `force` accepts them. Throws drill-cluster-unhealthy.
 */
export const requireHealthy = (
  results: readonly CheckResult[],
  cluster: string,
  force: boolean,
): CheckResult[] => {
  const open = results.filter((result) => result.verdict !== 'True')
  const first = open[0]
  if (first && !force) {
    throw problemError('drill-cluster-unhealthy', {
      cluster,
      open: open.length,
      total: results.length,
      first: `${first.claim} (${first.evidence})`,
    })
  }

  return open
}
