import { describeError } from '../../base/reason.js'
import type { CisFacts, Response } from '../../observe/cis/facts.js'

/** `manual`: only the owner can judge it. `deviation`: not met on purpose. */
export type CisStatus = 'pass' | 'fail' | 'deviation' | 'manual' | 'not-applicable' | 'unknown'

export interface Evidence {
  /** A machine, a pod of a hosted control plane, `etcd` or `API`. */
  source: string
  status: CisStatus
  seen: string
}

export interface Test {
  /** Returns nothing for a source to which the control does not apply. */
  run(facts: CisFacts): Evidence[]
  /** Why the control does not apply if there is no evidence. */
  absent?: string
  /** The field of the cluster file that decides it. */
  field?: string
  /** What to do if no field decides it. */
  remedy?: string
}

export interface Control {
  /** Its number in the benchmark. */
  id: string
  title: string
  /** Absent for a control that only the owner can judge. */
  test?: Test
  /** Whether the hardened profile is needed to meet it. */
  profile?: true
  /** A failure is on purpose, but only on the sources that pass `onlyIf`. */
  deviation?: { reason: string; onlyIf?: Test }
}

/** Whether the control is met, and what was seen. */
export type Evaluation = readonly [met: boolean | 'manual', seen: string]

/** Evaluates each answer. A missing answer is unknown, and so is one for which `judge` throws. */
export const evaluateEach = <T>(
  responses: readonly Response<T>[],
  evaluate: (value: T, source: string) => Evaluation | undefined,
): Evidence[] =>
  responses.flatMap((response): Evidence[] => {
    const { source } = response
    if ('error' in response) return [{ source, status: 'unknown', seen: response.error }]

    try {
      const evaluated = evaluate(response.value, source)
      if (!evaluated) return []
      const [met, seen] = evaluated
      return [{ source, status: met === 'manual' ? met : met ? 'pass' : 'fail', seen }]
    } catch (error) {
      return [{ source, status: 'unknown', seen: describeError(error) }]
    }
  })

/** The value of an answer that a judgement also needs. Throws its error. */
export const required = <T>(response: Response<T>): T => {
  if ('error' in response) throw new Error(`${response.source}: ${response.error}`)
  return response.value
}
