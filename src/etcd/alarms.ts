import { toMebibytes } from '../base/quantity.js'
import type { EtcdAlarm } from '../client/etcd-status.js'
import type { EtcdAccess } from './access.js'
import { compareStores } from './hashes.js'
import { type MemberList, queryMember, requireMemberList } from './members.js'
import { nearlyFullRatio } from './reclaim.js'

export interface AlarmState {
  member: string
  /** NOSPACE, CORRUPT. */
  alarm: string
  /** Why the alarm is still justified. Absent if its cause is gone. */
  cause?: string
  /** The alarm was disarmed. */
  ended: boolean
}

const findAlarmCause = async (
  access: EtcdAccess,
  list: MemberList,
  { memberId, alarm }: EtcdAlarm,
): Promise<string | undefined> => {
  const member = list.members.find(({ id }) => id === memberId)
  // etcd keeps the alarms of removed members, and rejects requests because of them. They have no
  // cause any more, so they can be disarmed.
  if (!member) return undefined

  const status = await queryMember(access, list, member, (client) =>
    client.status({ deadlineMs: 4000 }),
  )
  if (!status) return 'the member does not respond'

  if (alarm === 'NOSPACE') {
    const { dbSizeBytes, dbQuotaBytes } = status
    if (dbQuotaBytes > 0 && dbSizeBytes <= nearlyFullRatio * dbQuotaBytes) return undefined
    return `its database has ${toMebibytes(dbSizeBytes)} MiB, and the quota is ${toMebibytes(dbQuotaBytes)} MiB`
  }

  const hashes = await compareStores(access.etcd, { withinMs: 10_000, deadlineMs: 5000 })
  if (hashes.length === 0) return 'the data of the members could not be compared'

  const isConsistent = new Set(hashes.map(({ hash }) => hash)).size === 1
  return isConsistent ? undefined : 'its data differs from that of other members'
}

/**
 * Lists the etcd alarms with their causes. With `disarm`, disarms those whose cause is gone. An
 * alarm that is disarmed too early would hide corrupt data, or be raised again a moment later.
 * Throws etcd-quorum-missing.
 */
export const inspectAlarms = async (
  access: EtcdAccess,
  { disarm = false } = {},
): Promise<AlarmState[]> => {
  const list = await requireMemberList(access)

  const states: AlarmState[] = []
  for (const alarm of await list.client.alarms({ deadlineMs: 10_000 })) {
    const cause = await findAlarmCause(access, list, alarm)
    const shouldDisarm = disarm && cause === undefined
    if (shouldDisarm) await list.client.alarmDisarm(alarm)

    const member = list.members.find(({ id }) => id === alarm.memberId)?.name || alarm.memberId
    states.push({
      member,
      alarm: alarm.alarm,
      ...(cause === undefined ? {} : { cause }),
      ended: shouldDisarm,
    })
  }

  return states
}
