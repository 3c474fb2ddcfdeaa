import { toMebibytes } from '../base/quantity.js'
import { discardError } from '../base/trace.js'
import type { EtcdAlarm } from '../client/etcd-status.js'
import { problemError } from '../model/problem.js'
import type { EtcdAccess, MemberClient } from './access.js'
import { type DefragmentResult, defragment, findNextToDefragment } from './defragment.js'
import { type MemberList, observeVoters, requireMemberList, type Voter } from './members.js'
import { storeDeadlineMs } from './whole-store.js'

/** Allows extra time, because a compaction pauses after each thousand revisions that it deletes. */
export const compactDeadlineMs = (bytes: number): number => 240_000 + storeDeadlineMs(bytes)

/** Share of its quota above which a database counts as nearly full. */
export const nearlyFullRatio = 0.8

const isNearlyFull = ({ status }: Voter): boolean =>
  status !== undefined &&
  status.dbQuotaBytes > 0 &&
  status.dbSizeBytes > status.dbQuotaBytes * nearlyFullRatio

const listNoSpaceAlarms = async (client: MemberClient): Promise<EtcdAlarm[]> => {
  const alarms = await client.alarms({ deadlineMs: 10_000 })
  return alarms.filter(({ alarm }) => alarm === 'NOSPACE')
}

const compactHistory = async (client: MemberClient): Promise<void> => {
  const { revision, dbSizeBytes } = await client.status()
  const options = { physical: true, deadlineMs: compactDeadlineMs(dbSizeBytes) }

  await client.compact(revision, options).catch((error: unknown) => {
    // An interrupted run may already have compacted up to this revision.
    if (!/compacted/.test(String(error))) throw error
    discardError(error)
  })
}

const needsCompaction = async (access: EtcdAccess, list: MemberList): Promise<boolean> => {
  const hasAlarm = (await listNoSpaceAlarms(list.client)).length > 0
  return hasAlarm || (await observeVoters(access, list)).some(isNearlyFull)
}

/** Throws what `reclaimSpace` would throw before its first change. */
export const requireReclaimable = async (
  access: EtcdAccess,
  { always = false } = {},
): Promise<void> => {
  const list = await requireMemberList(access)
  if (!(await needsCompaction(access, list))) await findNextToDefragment(access, always)
}

/**
 * Returns unused space in the etcd databases to the disk.
 *
 * A database at its quota raises the NOSPACE alarm: etcd rejects writes, and API servers can no
 * longer compact the history. So if a database is full or nearly full, this compacts the history,
 * defragments all members and disarms the alarm. Throws etcd-still-full if the objects themselves
 * need the space, and the errors of `defragment`.
 */
export const reclaimSpace = async (
  access: EtcdAccess,
  { always = false } = {},
): Promise<DefragmentResult[]> => {
  const list = await requireMemberList(access)
  const { client } = list

  if (!(await needsCompaction(access, list))) return defragment(access, { always })

  await compactHistory(client)
  const results = await defragment(access, { always: true })

  // There may be more alarms by now: each member raises its own when a client writes to it.
  for (const alarm of await listNoSpaceAlarms(client)) await client.alarmDisarm(alarm)

  const voters = await observeVoters(access, await requireMemberList(access))
  const fullVoter = voters.find(isNearlyFull)
  if (!fullVoter?.status) return results

  const { dbSizeBytes, dbQuotaBytes } = fullVoter.status
  const { name } = fullVoter.member
  throw problemError(
    'etcd-still-full',
    { member: name, size: toMebibytes(dbSizeBytes), quota: toMebibytes(dbQuotaBytes) },
    { machine: name },
  )
}
