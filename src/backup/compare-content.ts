import { problemError } from '../model/problem.js'
import type { Manifest } from './manifest.js'
import { type LocalSnapshot, withScratchEtcd } from './scratch-etcd.js'

/**
 * Compares the hash and the number of objects with those of the cluster at the time of the backup.
 * The hashes are comparable only if there was no compaction in between. The backup of a large store
 * has none.
 */
export const compareContent = ({ etcd }: Manifest, snapshot: LocalSnapshot): Promise<void> =>
  withScratchEtcd(snapshot, async (client) => {
    const { count } = await client.range('/registry/', {
      prefix: true,
      countOnly: true,
      revision: etcd.revision,
    })

    const { hash, compactRevision } = await client.hashKv(etcd.revision)
    if (
      count === etcd.objects &&
      (etcd.hash === '' || compactRevision !== etcd.compactRevision || hash === etcd.hash)
    ) {
      return
    }

    const reason = `it contains ${count} objects with hash ${hash} instead of ${etcd.objects} objects with hash ${etcd.hash}`
    throw problemError('backup-not-proven', { name: snapshot.name, reason })
  })
