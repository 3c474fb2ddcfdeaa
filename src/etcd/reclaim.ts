import { discardError } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import type { EtcdAccess } from './access.js'
import { type Defragmented, defragment } from './defragment.js'
import { agreedMembers, type MemberList, observeVoters, type Voter } from './members.js'
import { storeDeadlineMs } from './whole-store.js'

const mebibytes = (bytes: number): number => Math.round(bytes / 1024 ** 2)

/** etcd pauses after each thousand revisions that it deletes. */
export const compactDeadlineMs = (bytes: number): number => 240_000 + storeDeadlineMs(bytes)

/** Share of its quota above which a database counts as nearly full. */
export const fullShare = 0.8

const isNearlyFull = ({ status }: Voter): boolean =>
  status !== undefined &&
  status.dbQuotaBytes > 0 &&
  status.dbSizeBytes > status.dbQuotaBytes * fullShare

/**
 * Returns free space of the stores to the disk. If a store is nearly full, this also deletes the
 * history and defragments all members. When a store has reached its quota, etcd rejects writes with
 * the alarm NOSPACE, and API servers can no longer delete the history. This ends the alarm. Throws
 * etcd-still-full if the objects themselves need the space, and the errors of `defragment`.
 */
export const reclaimSpace = async (
  access: EtcdAccess,
  { always = false } = {},
): Promise<Defragmented[]> => {
  const list = await listOf(access)
  const alarms = async () =>
    (await list.client.alarms({ deadlineMs: 10_000 })).filter((alarm) => alarm.alarm === 'NOSPACE')

  if ((await alarms()).length === 0 && !(await observeVoters(access, list)).some(isNearlyFull)) {
    return defragment(access, { always })
  }

  const { client } = list
  const before = await client.status()
  await client
    .compact(before.revision, { physical: true, deadlineMs: compactDeadlineMs(before.dbSizeBytes) })
    .catch((error: unknown) => {
      // An interrupted run has already deleted this history.
      if (!/compacted/.test(String(error))) throw error
      discardError(error)
    })

  const done = await defragment(access, { always: true })
  // Each member raises its own alarm when a client writes to it, also in the meantime.
  for (const alarm of await alarms()) await client.alarmDisarm(alarm)

  const full = (await observeVoters(access, await listOf(access))).find(isNearlyFull)
  if (!full?.status) return done

  const { dbSizeBytes, dbQuotaBytes } = full.status
  const { name } = full.member
  throw problemError(
    'etcd-still-full',
    { member: name, size: mebibytes(dbSizeBytes), quota: mebibytes(dbQuotaBytes) },
    { machine: name },
  )
}

const listOf = async (access: EtcdAccess): Promise<MemberList> => {
  const list = await agreedMembers(access)
  if (!list) throw problemError('etcd-quorum-missing', {})
  return list
}
