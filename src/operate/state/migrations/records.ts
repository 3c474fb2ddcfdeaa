import { withEtcdServices } from '../../../config/convert.js'
import { previousTimings } from '../../../config/former-values.js'
import { readOrEmpty } from '../../../config/local-files.js'
import type { Cluster } from '../../../model/cluster.js'

/** Its schema is checked after the last migration. */
type Content = Record<string, unknown>

/** Whether it is the cluster itself, as records were before they had a version. */
export const hasNoVersion = (content: unknown): boolean => {
  const { v, network, machines } = (content ?? {}) as Content
  return v === undefined && network !== undefined && Array.isArray(machines)
}

const clusterOfVersion1 = (cluster: Cluster): Cluster => {
  const { network, hosted } = cluster
  const { plugin } = network
  return {
    ...cluster,
    timing: previousTimings.get(cluster.timing) ?? cluster.timing,
    network: {
      ...network,
      plugin: plugin.kind === 'manifest' ? { ...plugin, text: readOrEmpty(plugin.path) } : plugin,
    },
    machines: withEtcdServices(cluster.machines),
    ...(hosted ? { hosted: { ...hosted, host: clusterOfVersion1(hosted.host) } } : {}),
  }
}

/**
 * Time and author were not recorded. Without a digest of the certificates, the next change writes a
 * new record and shares it with the hosts.
 */
const toVersion1 = (cluster: unknown): Content => ({
  v: 1,
  generation: 1,
  at: new Date(0).toISOString(),
  by: 'an earlier version of quorate',
  certificates: '',
  cluster: clusterOfVersion1(cluster as Cluster),
})

/** Oldest first. Each converts a record to the next version. */
const migrations: readonly {
  applies(content: unknown): boolean
  convert(content: unknown): Content
}[] = [{ applies: hasNoVersion, convert: toVersion1 }]

/**
 * Converts the record of a change from any earlier version, in memory. Returns all other content
 * unchanged.
 */
export const migrateRecord = (content: unknown): unknown =>
  migrations.reduce(
    (record, { applies, convert }) => (applies(record) ? convert(record) : record),
    content,
  )
