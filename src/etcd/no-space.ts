// The NOSPACE alarm: a database has reached its quota, and all members reject writes. The alarm is
// stored with the data, so it outlasts a restart with a larger quota.

import { fallBackTo } from '../base/trace.js'
import type { EtcdAlarm, EtcdStatus } from '../client/etcd-status.js'
import { formatHint } from '../model/hint-context.js'
import type { EtcdAccess } from './access.js'
import { nearlyFullRatio } from './reclaim.js'

/** etcd's default, if a member does not report its quota. */
export const defaultQuotaBytes = 2 * 1024 ** 3

/** Even with the smallest quota, this share leaves room for the largest write. */
const fullRatio = 0.95

export const hasRoom = (sizeBytes: number, quotaBytes: number): boolean =>
  sizeBytes <= fullRatio * quotaBytes

export const isNoSpaceAlarm = ({ alarm }: EtcdAlarm): boolean => alarm === 'NOSPACE'

export interface Database extends EtcdStatus {
  machine: string
}

/** The databases of the members that respond. */
export const readDatabases = async ({ etcd }: Pick<EtcdAccess, 'etcd'>): Promise<Database[]> => {
  const requests = etcd.map(async ({ machine, client }) => {
    const status = await client.status({ deadlineMs: 4000 }).catch(fallBackTo(undefined))
    return status ? [{ ...status, machine }] : []
  })

  return (await Promise.all(requests)).flat()
}

export const hasNoSpaceAlarm = ({ alarms = [] }: { alarms?: readonly EtcdAlarm[] }): boolean =>
  alarms.some(isNoSpaceAlarm)

type DatabaseSize = Partial<Pick<Database, 'dbSizeBytes' | 'dbSizeInUseBytes' | 'dbQuotaBytes'>>

/**
 * The hint for databases that are full or nearly full. It names defragmentation only if that is
 * known to free enough. `dataBytes` is the result of `estimateDataBytes`.
 */
export const describeSpaceRepair = (
  cluster: EtcdAccess['cluster'],
  databases: readonly DatabaseSize[],
  dataBytes = Number.POSITIVE_INFINITY,
): string => {
  if (cluster.etcd.external || cluster.observed) {
    return 'compact and defragment the members, or raise their quota-backend-bytes; then disarm any alarm with etcdctl'
  }

  const canReclaimEnough = databases.every(
    ({ dbSizeInUseBytes = 0, dbQuotaBytes }) =>
      Math.min(dbSizeInUseBytes, dataBytes) <=
      nearlyFullRatio * (dbQuotaBytes || defaultQuotaBytes),
  )
  if (canReclaimEnough) return formatHint('quorate etcd defrag')

  const largestBytes = Math.max(...databases.map(({ dbSizeBytes = 0 }) => dbSizeBytes))
  const quotaBytes = 2 ** Math.ceil(Math.log2(largestBytes * 1.5))
  return `raise quota-backend-bytes in spec.etcd.extraArgs, for example to ${quotaBytes}, and apply the file`
}
