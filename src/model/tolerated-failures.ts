import type { CheckResult } from './check.js'

/** Failures that existed before a change. Its health gates do not wait for them to clear. */
export interface ToleratedFailures {
  /** Workers that are down. The checks are evaluated as if the cluster did not have them. */
  workers: readonly string[]
  /** The checks that failed, by id, each with the machines on which it failed. */
  failedChecks: Readonly<Record<string, readonly string[]>>
}

export const noToleratedFailures: ToleratedFailures = { workers: [], failedChecks: {} }

/** Whether a check passes, or fails only on machines where that is tolerated. */
export const isNoWorse = (
  { workers, failedChecks }: ToleratedFailures,
  { id, verdict, machines = [] }: CheckResult,
): boolean => {
  if (verdict === 'True') return true

  const previouslyFailing = failedChecks[id]
  if (!previouslyFailing && machines.length === 0) return false

  return machines.every(
    (machine) => previouslyFailing?.includes(machine) || workers.includes(machine),
  )
}
