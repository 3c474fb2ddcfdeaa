import type { CheckResult } from './check.js'

/** Failures that existed before a change, and for which none of its gates waits. */
export interface Excused {
  /** Workers that do not serve. The checks are evaluated as if the cluster did not have them. */
  workers: readonly string[]
  /** Checks that failed, each with the machines that it blamed. */
  claims: Readonly<Record<string, readonly string[]>>
}

export const nothingExcused: Excused = { workers: [], claims: {} }

/** Whether a check passes, or fails on no other machine than before. */
export const isNoWorse = (
  { workers, claims }: Excused,
  { id, verdict, machines = [] }: CheckResult,
): boolean => {
  if (verdict === 'True') return true
  const before = claims[id]
  if (!before && machines.length === 0) return false
  return machines.every((machine) => before?.includes(machine) || workers.includes(machine))
}
