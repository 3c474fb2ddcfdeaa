import type { Problem } from './problem.js'

/**
 * True = the check passes, False = it fails, Unknown = it could not be evaluated. Unknown never
 * counts as True.
 */
export type Verdict = 'True' | 'False' | 'Unknown'

/** The result of one health check of a running cluster. */
export interface CheckResult {
  /** Id of the check, for example `etcd/one-leader`. */
  id: string
  /** What the check asserts: "every etcd member agrees on one leader". */
  claim: string
  verdict: Verdict
  /** Short description of the observed facts: "cp-1, cp-2, cp-3 name cp-2, term 4". */
  evidence: string
  /**
   * What a True verdict leaves out, or what the operator should know about it: a fenced worker, a
   * test that a policy forbids.
   */
  notes?: string[]
  /** The problem code and hint. Present unless the verdict is True. */
  problem?: Problem
  /** The first machine to investigate. */
  machine?: string
  /** All machines that the result is about, present if the verdict is not True. */
  machines?: string[]
}

/**
 * A check that does not apply to this cluster and counts towards no verdict. `evidence` says why.
 */
export interface NotApplicable extends Pick<CheckResult, 'id' | 'claim' | 'evidence'> {
  verdict: 'NotApplicable'
}

export const isEvaluated = (result: CheckResult | NotApplicable): result is CheckResult =>
  result.verdict !== 'NotApplicable'
