import { problemError } from '../model/problem.js'
import type { Manifest } from './manifest.js'
import { type LocalSnapshot, withScratchEtcd } from './scratch-etcd.js'

/**
 * Compares a snapshot's hash and object count with those recorded at the time of the backup. The
 * hashes are comparable only if there was no compaction in between. The backup of a large store has
 * no hash.
 */
export const compareContent = ({ etcd }: Manifest, snapshot: LocalSnapshot): Promise<void> =>
  withScratchEtcd(snapshot, async (client) => {
    const { count } = await client.range('/registry/', {
      prefix: true,
      countOnly: true,
      revision: etcd.revision,
    })

    const { hash, compactRevision } = await client.hashKv(etcd.revision)
    const isHashComparable = etcd.hash !== '' && compactRevision === etcd.compactRevision
    const hashDiffers = isHashComparable && hash !== etcd.hash
    if (count === etcd.objects && !hashDiffers) return

    const reason = `it contains ${count} objects with hash ${hash} instead of ${etcd.objects} objects with hash ${etcd.hash}`
    throw problemError('backup-not-proven', { name: snapshot.name, reason })
  })
