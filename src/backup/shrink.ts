import { toMebibytes } from '../base/quantity.js'
import type { SnapshotResult } from '../client/etcd-snapshot.js'
import { compactDeadlineMs } from '../etcd/reclaim.js'
import { storeDeadlineMs } from '../etcd/whole-store.js'
import { problemError } from '../model/problem.js'
import { type LocalSnapshot, withScratchEtcd } from './scratch-etcd.js'

/**
 * Above this share of the quota, the writes of the starting cluster would fill the rest before
 * anybody could delete objects.
 */
const maxQuotaShare = 0.98

/**
 * Replaces a snapshot with one of the same objects, without history, free pages and alarms. The
 * snapshot of a full database is as large as its quota, and members that start with it would accept
 * no write. Throws snapshot-too-large if the objects themselves need the space.
 */
export const shrinkSnapshot = (
  snapshot: LocalSnapshot,
  quotaBytes: number,
): Promise<SnapshotResult> =>
  withScratchEtcd(snapshot, async (client) => {
    const { dbSizeBytes } = await client.status()
    // etcd refuses to compact a revision twice, even if the first compaction did not finish. So
    // create a new revision.
    const key = 'quorate-restore'
    await client.put(key, '')

    const { revision } = await client.txn({ compare: [], success: [{ remove: key }] })
    await client.compact(revision, { physical: true, deadlineMs: compactDeadlineMs(dbSizeBytes) })
    await client.defragment({ deadlineMs: storeDeadlineMs(dbSizeBytes) })

    const { dbSizeBytes: size } = await client.status()
    if (size > maxQuotaShare * quotaBytes) {
      throw problemError('snapshot-too-large', {
        name: snapshot.name,
        size: toMebibytes(size),
        quota: toMebibytes(quotaBytes),
      })
    }

    return client.snapshot(snapshot.path, { durable: false })
  })
