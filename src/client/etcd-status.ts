import type { EtcdMemberFacts } from '../model/observed.js'
import { parseInt64, toHexId } from './etcd-value.js'

/** What one etcd member reports about itself, as in `etcdctl endpoint status`. */
export interface EtcdStatus {
  memberId: string
  clusterId: string
  /** '0' = this member has no leader. */
  leaderId: string
  revision: number
  raftTerm: number
  raftIndex: number
  version: string
  dbSizeBytes: number
  dbSizeInUseBytes: number
  /** 0 if the server does not report it (before 3.6). */
  dbQuotaBytes: number
  isLearner: boolean
  /** Messages of etcd, including alarms. */
  errors: string[]
  alarms: EtcdAlarm[]
}

export interface EtcdAlarm {
  memberId: string
  /** NOSPACE or CORRUPT. */
  alarm: string
}

export interface EtcdResponseHeader {
  cluster_id?: string
  member_id?: string
  revision?: string
  raft_term?: string
}

export interface RawMember {
  ID?: string
  name?: string
  peerURLs?: string[]
  clientURLs?: string[]
  isLearner?: boolean
}

export const parseEtcdMember = (raw: RawMember): EtcdMemberFacts => ({
  id: toHexId(raw.ID),
  name: raw.name ?? '',
  peerUrls: raw.peerURLs ?? [],
  clientUrls: raw.clientURLs ?? [],
  isLearner: raw.isLearner === true,
})

/**
 * Extracts the alarms from the status errors, such as `memberID:123 alarm:NOSPACE`. This avoids
 * etcd's Alarm call, which would write to the raft log.
 */
const parseAlarms = (errors: readonly string[]): EtcdAlarm[] =>
  errors.flatMap((text) => {
    const match = /memberID:(\d+) alarm:(\w+)/.exec(text)
    return match ? [{ memberId: toHexId(match[1]), alarm: match[2] ?? '' }] : []
  })

export interface RawStatus {
  header?: EtcdResponseHeader
  version?: string
  dbSize?: string
  dbSizeInUse?: string
  dbSizeQuota?: string
  leader?: string
  raftIndex?: string
  raftTerm?: string
  errors?: string[]
  isLearner?: boolean
}

export const parseEtcdStatus = (raw: RawStatus): EtcdStatus => {
  const errors = raw.errors ?? []
  return {
    memberId: toHexId(raw.header?.member_id),
    clusterId: toHexId(raw.header?.cluster_id),
    leaderId: toHexId(raw.leader),
    revision: parseInt64(raw.header?.revision),
    raftTerm: parseInt64(raw.raftTerm),
    raftIndex: parseInt64(raw.raftIndex),
    version: raw.version ?? '',
    dbSizeBytes: parseInt64(raw.dbSize),
    dbSizeInUseBytes: parseInt64(raw.dbSizeInUse),
    dbQuotaBytes: parseInt64(raw.dbSizeQuota),
    isLearner: raw.isLearner === true,
    errors,
    alarms: parseAlarms(errors),
  }
}
