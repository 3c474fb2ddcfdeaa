import type { CheckResult } from '../model/check.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import type { DrillEnvironment } from './environment.js'

/**
 * A drill on real hosts affects their users, so the user must type the cluster name. Labs
 * need no confirmation. Throws drill-not-confirmed.
 */
export const requireConfirmation = (
  isLab: boolean,
  cluster: string,
  confirmation: string | undefined,
): void => {
  if (!isLab && confirmation !== cluster) {
    throw problemError('drill-not-confirmed', { cluster, given: confirmation ?? 'nothing' })
  }
}

/**
 * Reverts leftover faults and warns of each one. Returns how many were found, and descriptions of
 * those that could not be reverted.
 */
export const revertLeftoverFaults = async (
  environment: DrillEnvironment,
  leftBy: string,
  emit: Emit,
): Promise<{ found: number; failed: string[] }> => {
  const results = await environment.undoOpenFaults()
  for (const { what: description, ok } of results) {
    emit({
      type: 'note',
      level: 'warning',
      text: ok
        ? `left by ${leftBy}, reverted: ${description}`
        : `faults may be left on ${description}`,
    })
  }

  const failures = results.filter((result) => !result.ok)
  return { found: results.length, failed: failures.map((failure) => failure.what) }
}

/**
 * Throws drill-cluster-unhealthy if a check fails, because results from an unhealthy cluster mean
 * nothing and further faults could destroy it. With `force`, returns the failing checks instead.
 */
export const requireHealthy = (
  results: readonly CheckResult[],
  cluster: string,
  force: boolean,
): CheckResult[] => {
  const failingChecks = results.filter((result) => result.verdict !== 'True')
  const firstFailure = failingChecks[0]
  if (firstFailure && !force) {
    throw problemError('drill-cluster-unhealthy', {
      cluster,
      open: failingChecks.length,
      total: results.length,
      first: `${firstFailure.claim} (${firstFailure.evidence})`,
    })
  }

  return failingChecks
}
