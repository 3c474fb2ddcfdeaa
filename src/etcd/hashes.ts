// Hashes the key-value stores of etcd members (HashKV), to verify that they have the same data.

import { until } from '../base/until.js'
import type { MemberClient } from './access.js'
import { readWholeStore } from './whole-store.js'

/** A member that hashes a large store responds slowly. */
const minResponseTimeoutMs = 10_000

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

interface HashOptions {
  deadlineMs: number
  signal?: AbortSignal | undefined
}

/**
 * Hashes the stores of members in parallel, at a revision that all of them have. A member is
 * omitted if it did not respond, or if a compaction happened in between.
 */
export const hashStores = async (
  members: readonly Member[],
  revision: number,
  { deadlineMs, signal }: HashOptions,
): Promise<StoreHash[]> => {
  const limits = { silentMs: Math.max(deadlineMs, minResponseTimeoutMs), signal }
  const requests = members.map(async ({ machine, client }) => {
    const { hash, hashRevision, compactRevision } = await readWholeStore(
      client,
      (options) => client.hashKv(revision, options),
      limits,
    )

    return { machine, hash, revision: hashRevision, compactRevision }
  })

  const responses = await Promise.allSettled(requests)
  signal?.throwIfAborted()
  return responses.filter((response) => response.status === 'fulfilled').map(({ value }) => value)
}

/** Returns comparable hashes of all members. Retries for `withinMs`, then returns an empty list. */
export const compareStores = (
  members: readonly Member[],
  { withinMs, deadlineMs, signal }: HashOptions & { withinMs: number },
): Promise<StoreHash[]> => {
  const attempt = async (): Promise<StoreHash[] | undefined> => {
    const options = { deadlineMs, ...(signal ? { signal } : {}) }
    const statuses = await Promise.all(members.map(({ client }) => client.status(options)))
    const commonRevision = Math.min(...statuses.map(({ revision }) => revision))

    const hashes = await hashStores(members, commonRevision, { deadlineMs, signal })
    const isComplete = hashes.length === members.length
    return isComplete && areComparable(hashes) ? hashes : undefined
  }

  return until(
    {
      waitsFor: 'comparable hashes from all etcd members',
      everyMs: 300,
      withinMs,
      signal,
      isTransient: () => true,
    },
    attempt,
    () => [],
  )
}
