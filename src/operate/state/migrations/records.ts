// Converts change records (change-record.ts) that earlier quorate versions wrote.

import { withEtcdServices } from '../../../config/convert.js'
import { previousTimings } from '../../../config/deprecated-values.js'
import { readOrEmptySync } from '../../../config/local-files.js'
import type { Cluster } from '../../../model/cluster.js'

/** A record before validation, which follows the last migration. */
type RawRecord = Record<string, unknown>

/** Before records had a version, they consisted of the bare cluster spec. */
export const isUnversionedRecord = (content: unknown): boolean => {
  const { v, network, machines } = (content ?? {}) as RawRecord
  return v === undefined && network !== undefined && Array.isArray(machines)
}

const toVersion1Cluster = (cluster: Cluster): Cluster => {
  const { network, hosted } = cluster
  const { plugin } = network

  return {
    ...cluster,
    timing: previousTimings.get(cluster.timing) ?? cluster.timing,
    network: {
      ...network,
      plugin:
        plugin.kind === 'manifest' ? { ...plugin, text: readOrEmptySync(plugin.path) } : plugin,
    },
    machines: withEtcdServices(cluster.machines),
    ...(hosted ? { hosted: { ...hosted, host: toVersion1Cluster(hosted.host) } } : {}),
  }
}

/**
 * Time and author were not recorded. Without a digest of the certificates, the next change writes a
 * new record and shares it with the hosts.
 */
const toVersion1 = (cluster: unknown): RawRecord => ({
  v: 1,
  generation: 1,
  at: new Date(0).toISOString(),
  by: 'an earlier version of quorate',
  certificates: '',
  cluster: toVersion1Cluster(cluster as Cluster),
})

interface RecordMigration {
  applies(content: unknown): boolean
  convert(content: unknown): RawRecord
}

/** Oldest first. Each converts a record to the next version. */
const migrations: readonly RecordMigration[] = [
  { applies: isUnversionedRecord, convert: toVersion1 },
]

/**
 * Converts the record of a change from any earlier version, in memory. Returns all other content
 * unchanged.
 */
export const migrateRecord = (content: unknown): unknown => {
  let record = content
  for (const { applies, convert } of migrations) {
    if (applies(record)) record = convert(record)
  }

  return record
}
