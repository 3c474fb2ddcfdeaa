import { describeError } from '../../base/describe-error.js'
import type { CisFacts, SourceResult } from '../../observe/cis/facts.js'

/** `manual`: only the user can assess the control. `deviation`: it is intentionally not met. */
export type CisStatus = 'pass' | 'fail' | 'deviation' | 'manual' | 'not-applicable' | 'unknown'

export interface Evidence {
  /** A machine, a pod of a hosted control plane, `etcd` or `API`. */
  source: string
  status: CisStatus
  /** The observed value, or the error that prevented reading it. */
  seen: string
}

export interface ControlTest {
  /** Returns nothing for a source to which the control does not apply. */
  run(facts: CisFacts): Evidence[]
  /** Why the control does not apply if there is no evidence. */
  absent?: string
  /** The cluster file field that determines the result. */
  field?: string
  /** How to fix a failure if no field does. */
  remedy?: string
}

/** A recommendation of the CIS Kubernetes Benchmark, and how quorate tests it. */
export interface Control {
  /** Its number in the benchmark. */
  id: string
  title: string
  /** Absent for a control that only the user can assess. */
  test?: ControlTest
  /** Whether the hardened profile is needed to meet it. */
  profile?: true
  /** Marks a failure as intentional. With `onlyIf`, only on the sources that pass that test. */
  deviation?: { reason: string; onlyIf?: ControlTest }
}

/** Whether the control is met, and what was seen. */
export type ControlEvaluation = readonly [met: boolean | 'manual', evidence: string]

const toStatus = (met: boolean | 'manual'): CisStatus => {
  if (met === 'manual') return met
  return met ? 'pass' : 'fail'
}

/**
 * Evaluates the response of each source. The status is unknown if the source did not respond or
 * `evaluate` throws. A source for which `evaluate` returns undefined is left out.
 */
export const evaluateSources = <T>(
  responses: readonly SourceResult<T>[],
  evaluate: (value: T, source: string) => ControlEvaluation | undefined,
): Evidence[] =>
  responses.flatMap((response): Evidence[] => {
    const { source } = response
    if ('error' in response) return [{ source, status: 'unknown', seen: response.error }]

    try {
      const evaluation = evaluate(response.value, source)
      if (!evaluation) return []

      const [met, evidence] = evaluation
      return [{ source, status: toStatus(met), seen: evidence }]
    } catch (error) {
      return [{ source, status: 'unknown', seen: describeError(error) }]
    }
  })

/** For a test that also needs a second source: throws if that source did not respond. */
export const getValueOrThrow = <T>(response: SourceResult<T>): T => {
  if ('error' in response) throw new Error(`${response.source}: ${response.error}`)
  return response.value
}
