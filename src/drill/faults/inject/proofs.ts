// A proof is an observation that a fault has taken effect, or has been reverted. `proven` is the
// result, and `says` describes what was observed.

import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import { until } from '../../../base/until.js'
import type { Proof } from '../../report/drill-report.js'
import type { TimedProof } from '../active-fault.js'

const pollIntervalMs = 100

/**
 * Polls until `query` returns a proof. After the timeout, returns the last result instead. A failed
 * query counts as "not yet". Throws the signal's reason on abort.
 */
export const waitForProof = async (
  timeoutMs: number,
  query: (remainingMs: number) => Promise<Proof>,
  signal?: AbortSignal,
  everyMs: number = pollIntervalMs,
): Promise<TimedProof> => {
  const endMs = monotonicMs() + timeoutMs
  let lastProof: TimedProof = { proven: false, says: 'nothing was observed', atMs: monotonicMs() }

  const poll = async (): Promise<TimedProof | undefined> => {
    const remainingMs = Math.max(500, endMs - monotonicMs())
    const response = await query(remainingMs).catch((error: unknown) => {
      signal?.throwIfAborted()
      return { proven: false, says: `no response: ${describeError(error)}`.slice(0, 300) }
    })
    lastProof = { ...response, atMs: monotonicMs() }

    return lastProof.proven ? lastProof : undefined
  }

  return await until(
    {
      waitsFor: () => `the fault to begin or end (${lastProof.says})`,
      everyMs,
      withinMs: timeoutMs,
      signal,
    },
    poll,
    () => lastProof,
  )
}

type MachineProof = TimedProof & { name: string }

/** If the machines disagree and some have no proof, describes only those. */
const describeProofs = (proofs: readonly MachineProof[]): string => {
  const messages = new Set(proofs.map((proof) => proof.says))
  const [firstMessage = ''] = messages
  if (proofs.length <= 1) return firstMessage
  if (messages.size === 1) return `${proofs.map((proof) => proof.name).join(', ')}: ${firstMessage}`

  const failures = proofs.filter((proof) => !proof.proven)
  const relevantProofs = failures.length > 0 ? failures : proofs
  return relevantProofs.map((proof) => `${proof.name}: ${proof.says}`).join('; ')
}

/** Combines the proofs of several machines: proven if all are, at the time of the last one. */
export const combineProofs = (proofs: readonly MachineProof[]): TimedProof => ({
  proven: proofs.every((proof) => proof.proven),
  says: describeProofs(proofs),
  atMs: Math.max(0, ...proofs.map((proof) => proof.atMs)),
})
