// Checks that a drill makes itself, beside or in place of those of `quorate check`.

import { until } from '../base/until.js'
import type { CheckResult } from '../model/check.js'
import type { DrillEnvironment } from './environment.js'

const maxListedFailures = 3

/** A check that passes without failures. */
export const toCheckResult = (
  check: Pick<CheckResult, 'id' | 'claim' | 'evidence'>,
  failures: readonly string[],
): CheckResult => {
  if (failures.length === 0) return { ...check, verdict: 'True' }

  const listed = failures.slice(0, maxListedFailures)
  if (failures.length > listed.length) listed.push(`${failures.length - listed.length} more`)

  return { ...check, verdict: 'False', evidence: listed.join('; ') }
}

/** Returns a function that repeats the checks until they pass. */
export const pollChecks =
  (check: () => Promise<CheckResult[]>, everyMs: number): DrillEnvironment['waitForChecks'] =>
  async (withinMs, signal, tolerated) => {
    let results: CheckResult[] = []
    let failure: CheckResult | undefined

    const poll = async (): Promise<true | undefined> => {
      results = await check()
      failure = results.find(({ id, verdict }) => verdict !== 'True' && !tolerated?.has(id))
      return failure ? undefined : true
    }

    const waitsFor = (): string =>
      failure ? `the check ${failure.id} (${failure.evidence})` : 'the health checks'
    const ok = await until<boolean>({ waitsFor, everyMs, withinMs, signal }, poll, () => false)

    return { ok, results }
  }
