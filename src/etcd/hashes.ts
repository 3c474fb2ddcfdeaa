import { until } from '../base/until.js'
import type { MemberClient } from './access.js'
import { readWholeStore } from './whole-store.js'

/** A member that hashes a large store responds slowly. */
const leastSilentMs = 10_000

type Member = { machine: string; client: Pick<MemberClient, 'status' | 'memberList' | 'hashKv'> }

export interface StoreHash {
  machine: string
  hash: string
  revision: number
  /** The history before this revision was compacted and is not part of the hash. */
  compactRevision: number
}

/** Hashes are comparable only if they cover the same range of revisions. */
export const areComparable = (hashes: readonly Omit<StoreHash, 'machine'>[]): boolean =>
  new Set(hashes.map((hash) => `${hash.revision}/${hash.compactRevision}`)).size <= 1

interface Asked {
  deadlineMs: number
  signal?: AbortSignal | undefined
}

/**
 * Hashes the stores of members in parallel, at a revision that all of them have. A member without a
 * hash is missing: it did not respond, or a compaction happened in between.
 */
export const hashStores = async (
  members: readonly Member[],
  revision: number,
  { deadlineMs, signal }: Asked,
): Promise<StoreHash[]> => {
  const limits = { silentMs: Math.max(deadlineMs, leastSilentMs), signal }
  const asked = members.map(async ({ machine, client }) => {
    const { hash, hashRevision, compactRevision } = await readWholeStore(
      client,
      (options) => client.hashKv(revision, options),
      limits,
    )

    return { machine, hash, revision: hashRevision, compactRevision }
  })

  const responses = await Promise.allSettled(asked)
  signal?.throwIfAborted()
  return responses.flatMap((response) => (response.status === 'fulfilled' ? [response.value] : []))
}

/**
 * Returns comparable hashes of all members. Retries until they are available; empty if they are not
 * within the time.
 */
export const compareStores = (
  members: readonly Member[],
  { withinMs, deadlineMs, signal }: Asked & { withinMs: number },
): Promise<StoreHash[]> =>
  until(
    { everyMs: 300, withinMs, signal, passing: () => true },
    async () => {
      const options = { deadlineMs, ...(signal ? { signal } : {}) }
      const seen = await Promise.all(members.map(({ client }) => client.status(options)))
      const hashes = await hashStores(members, Math.min(...seen.map((one) => one.revision)), {
        deadlineMs,
        signal,
      })

      return hashes.length === members.length && areComparable(hashes) ? hashes : undefined
    },
    () => [],
  )
