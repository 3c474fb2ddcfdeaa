import { describeError } from '../base/reason.js'
import type { EtcdStatus } from '../client/etcd.js'
import type { SnapshotOptions, SnapshotResult } from '../client/etcd-snapshot.js'
import { problemError } from '../model/problem.js'
import type { EtcdAccess, MemberClient } from './access.js'
import { isCorrupt } from './members.js'

export interface SavedSnapshot extends SnapshotResult {
  /** The machine whose member was saved. */
  machine: string
  /** The snapshot contains at least everything up to this revision. */
  revision: number
}

const leads = ({ leaderId, memberId }: EtcdStatus): boolean => leaderId === memberId

/**
 * Saves the store to a file, atomically and with a verified checksum. The most up-to-date follower
 * is used, so that the disk of the leader stays free for writes. Works without a quorum, from any
 * remaining member. Throws etcd-snapshot-failed if no member can be saved.
 */
export const saveSnapshot = async (
  access: EtcdAccess,
  path: string,
  options: SnapshotOptions = {},
): Promise<SavedSnapshot> =>
  (await saveAndDescribe(access, path, options, async () => undefined)).saved

/**
 * The same, while `describe` asks the member about the revision of the snapshot. After a long
 * transfer, this revision may be compacted.
 */
export const saveAndDescribe = async <Client extends MemberClient, T>(
  { etcd, signal }: { etcd: readonly { machine: string; client: Client }[]; signal?: AbortSignal },
  path: string,
  options: SnapshotOptions,
  describe: (client: Client, status: EtcdStatus, signal: AbortSignal) => Promise<T>,
): Promise<{ saved: SavedSnapshot; description: T }> => {
  const asked = etcd.map(async (one) => ({
    ...one,
    status: await one.client.status({ deadlineMs: 4000 }),
  }))

  const sources = (await Promise.allSettled(asked))
    .flatMap((one) =>
      one.status === 'fulfilled' && !isCorrupt(one.value.status) ? [one.value] : [],
    )
    .sort(
      (a, b) =>
        Number(leads(a.status)) - Number(leads(b.status)) || b.status.revision - a.status.revision,
    )

  let reason = 'no member answers'
  for (const { machine, client, status } of sources) {
    signal?.throwIfAborted()
    const stop = new AbortController()
    const onAbort = (): void => stop.abort(signal?.reason)
    signal?.addEventListener('abort', onAbort)

    const both = [
      client.snapshot(path, { ...options, signal: stop.signal }),
      describe(client, status, stop.signal),
    ] as const

    try {
      const [saved, description] = await Promise.all(both)
      return { saved: { ...saved, machine, revision: status.revision }, description }
    } catch (error) {
      reason = `${machine}: ${describeError(error)}`
      stop.abort()
      await Promise.allSettled(both)
    } finally {
      signal?.removeEventListener('abort', onAbort)
    }
  }

  signal?.throwIfAborted()
  throw problemError('etcd-snapshot-failed', { path, reason })
}
