import { describeError } from '../base/describe-error.js'
import type { EtcdStatus } from '../client/etcd.js'
import type { SnapshotOptions, SnapshotResult } from '../client/etcd-snapshot.js'
import { problemError } from '../model/problem.js'
import type { MemberClient } from './access.js'
import { isCorrupt } from './members.js'

export interface SavedSnapshot extends SnapshotResult {
  /** The machine whose member was saved. */
  machine: string
  /** The snapshot contains at least everything up to this revision. */
  revision: number
}

const isLeader = ({ leaderId, memberId }: EtcdStatus): boolean => leaderId === memberId

/** Sorts followers before the leader, and then the newest revision first. */
const compareSources = (a: EtcdStatus, b: EtcdStatus): number =>
  Number(isLeader(a)) - Number(isLeader(b)) || b.revision - a.revision

/**
 * Saves the store to a file, atomically and with a verified checksum. The most up-to-date follower
 * is used, so that the leader's disk stays free for writes. Works without a quorum, from any
 * remaining member. Throws etcd-snapshot-failed if no member can be saved.
 *
 * `describe` queries the member at the snapshot's revision. It runs beside the transfer, because
 * that revision may have been compacted after a long one.
 */
export const saveAndDescribeSnapshot = async <Client extends MemberClient, T>(
  { etcd, signal }: { etcd: readonly { machine: string; client: Client }[]; signal?: AbortSignal },
  path: string,
  options: SnapshotOptions,
  describe: (client: Client, status: EtcdStatus, signal: AbortSignal) => Promise<T>,
): Promise<{ saved: SavedSnapshot; description: T }> => {
  const statusRequests = etcd.map(async (member) => ({
    ...member,
    status: await member.client.status({ deadlineMs: 4000 }),
  }))

  const sources = (await Promise.allSettled(statusRequests))
    .filter((result) => result.status === 'fulfilled')
    .map((result) => result.value)
    .filter((member) => !isCorrupt(member.status))
    .sort((a, b) => compareSources(a.status, b.status))

  let reason = 'no member responds'
  for (const { machine, client, status } of sources) {
    signal?.throwIfAborted()
    const controller = new AbortController()
    const onAbort = (): void => controller.abort(signal?.reason)
    signal?.addEventListener('abort', onAbort)

    const tasks = [
      client.snapshot(path, { ...options, signal: controller.signal }),
      describe(client, status, controller.signal),
    ] as const

    try {
      const [snapshot, description] = await Promise.all(tasks)
      return { saved: { ...snapshot, machine, revision: status.revision }, description }
    } catch (error) {
      reason = `${machine}: ${describeError(error)}`
      controller.abort()
      await Promise.allSettled(tasks)
    } finally {
      signal?.removeEventListener('abort', onAbort)
    }
  }

  signal?.throwIfAborted()
  throw problemError('etcd-snapshot-failed', { path, reason })
}
