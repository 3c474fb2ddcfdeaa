// Deadlines and limits for operations that read or write a whole etcd database (the "store"), such
// as hashing or copying it. Their duration grows with its size.

import { setTimeout as sleep } from 'node:timers/promises'
import { afresh } from '../base/afresh.js'
import type { CallOptions } from '../client/http-message.js'
import type { Machine } from '../machine/machine.js'
import { restoreStaging } from '../render/etcd.js'
import type { MemberClient } from './access.js'

/** The disk throughput that deadlines assume. Even a busy network disk is faster. */
const minBytesPerSecond = 4 * 1024 ** 2

/** Deadline for work that reads or writes a whole store and shows no progress. */
export const storeDeadlineMs = (bytes: number): number =>
  60_000 + Math.ceil((bytes / minBytesPerSecond) * 1000)

/**
 * While a member calculates a hash, it applies no writes (etcd: hashByRev holds the lock of the
 * read buffer). Up to this size, that takes a fraction of a second. guest/services/backup.sh has
 * the same limit.
 */
export const maxHashedBytes = 128 * 1024 ** 2

/** Whether a hash of this store would interrupt the users of the cluster. */
export const isTooLargeToHash = ({ dbSizeBytes = 0 }: { dbSizeBytes?: number }): boolean =>
  dbSizeBytes > maxHashedBytes

/** Deadline for a new member to write its copy of the store and read it back. */
export const copyDeadlineMs = (bytes: number): number => 240_000 + storeDeadlineMs(2 * bytes)

/**
 * Deadline for guest/etcd/initialise.sh, which copies and reads the snapshot of a restore if the
 * machine has one.
 */
export const initialiseDeadlineMs = async (machine: Machine): Promise<number> => {
  const { stdout } = await machine.sh(`stat -c %s ${restoreStaging}/etcd.db`, {
    allowFailure: true,
  })
  return copyDeadlineMs(Number(stdout) || 0)
}

/**
 * Runs a call that reads the whole store of a member, such as a hash. etcd reports no progress for
 * it. So it may take as long as the size of the store requires, but fails as soon as the member has
 * not responded for `silentMs`.
 */
export const readWholeStore = async <T>(
  client: Pick<MemberClient, 'status' | 'memberList'>,
  read: (options: CallOptions) => Promise<T>,
  { silentMs = 10_000, signal }: { silentMs?: number; signal?: AbortSignal | undefined } = {},
): Promise<T> => {
  signal?.throwIfAborted()
  const controller = new AbortController()
  const onAbort = (): void => controller.abort(signal?.reason)
  const callOptions = { deadlineMs: silentMs, signal: controller.signal }

  const failWhenUnresponsive = async (): Promise<never> => {
    for (;;) {
      await sleep(1000, undefined, { signal: controller.signal })
      // The member list is served from memory. A status request would wait for the hash.
      await client.memberList({ ...callOptions, linearizable: false })
    }
  }

  signal?.addEventListener('abort', onAbort)
  try {
    const { dbSizeBytes } = await client.status(callOptions)
    return await Promise.race([
      read({ deadlineMs: storeDeadlineMs(dbSizeBytes), signal: controller.signal }),
      afresh(failWhenUnresponsive),
    ])
  } finally {
    signal?.removeEventListener('abort', onAbort)
    controller.abort()
  }
}
