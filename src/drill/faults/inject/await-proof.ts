import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/reason.js'
import { until } from '../../../base/until.js'
import type { Proof } from '../../report/drill-report.js'
import type { TimedProof } from '../active-fault.js'

const everyMs = 100

/**
 * Repeats a check until it returns a proof or `deadlineMs` have passed; then the last result
 * counts. No response counts as "not yet". Throws the signal's reason on abort.
 */
export const waitForProof = async (
  deadlineMs: number,
  query: (leftMs: number) => Promise<Proof>,
  signal?: AbortSignal,
): Promise<TimedProof> => {
  const endMs = monotonicMs() + deadlineMs
  let last: TimedProof = { proven: false, says: 'nothing was observed', atMs: monotonicMs() }

  const look = async (): Promise<TimedProof | undefined> => {
    const response = await query(Math.max(500, endMs - monotonicMs())).catch((error: unknown) => {
      signal?.throwIfAborted()
      return { proven: false, says: `no answer: ${describeError(error)}`.slice(0, 300) }
    })
    last = { ...response, atMs: monotonicMs() }

    return last.proven ? last : undefined
  }

  return await until({ everyMs, withinMs: deadlineMs, signal }, look, () => last)
}

/**
 * Combines the proofs of several machines: proven if all are, at the time of the last one.
 * Otherwise, names only the machines without a proof.
 */
export const allProofs = (seen: readonly (TimedProof & { name: string })[]): TimedProof => {
  const open = seen.filter((one) => !one.proven)
  const named = open.length > 0 ? open : seen
  const texts = new Set(seen.map((one) => one.says))
  const [text = ''] = texts

  return {
    proven: open.length === 0,
    says:
      seen.length <= 1
        ? text
        : texts.size === 1
          ? `${seen.map((one) => one.name).join(', ')}: ${text}`
          : named.map((one) => `${one.name}: ${one.says}`).join('; '),
    atMs: Math.max(0, ...seen.map((one) => one.atMs)),
  }
}
