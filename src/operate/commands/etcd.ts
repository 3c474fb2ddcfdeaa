// The `quorate etcd` subcommands. `file` is a cluster file or a cluster name.

import { join, resolve } from 'node:path'
import { listSecretForms } from '../../backup/secret-keys.js'
import { fallBackTo } from '../../base/trace.js'
import type { EtcdStatus } from '../../client/etcd.js'
import type { EtcdAccess } from '../../etcd/access.js'
import { type AlarmState, inspectAlarms } from '../../etcd/alarms.js'
import type { DefragmentResult } from '../../etcd/defragment.js'
import { transferEtcdLeadership } from '../../etcd/leader.js'
import {
  findMachineMember,
  findStaleMembers,
  queryMember,
  readMemberList,
  requireMemberList,
} from '../../etcd/members.js'
import { reclaimSpace, requireReclaimable } from '../../etcd/reclaim.js'
import { type SavedSnapshot, saveAndDescribeSnapshot } from '../../etcd/snapshot.js'
import { encryptionKeysFileName, identityProvider } from '../../features/encryption/render.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import type { EtcdMemberFacts } from '../../model/observed.js'
import { problemError } from '../../model/problem.js'
import { findMaintenanceTarget, withReadOnlySession } from '../access/find-target.js'
import type { Session } from '../access/session.js'
import type { ChangeOutcome } from '../change/command.js'
import { createSingleStepCommand, type ListedStep } from '../change/listed-steps.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions, CommandOptions } from '../options.js'

export interface MemberRow {
  member: string
  /** `no leader`: the member responds, but has no quorum. */
  role: 'leader' | 'follower' | 'learner' | 'no leader' | 'unreachable'
  version?: string
  sizeBytes?: number
  inUseBytes?: number
  quotaBytes?: number
  revision?: number
  /** NOSPACE, CORRUPT. */
  alarms: string[]
}

const requireEtcdAccess = ({ ctx, cluster }: Session): EtcdAccess => {
  if (ctx.etcd.length === 0) throw problemError('cluster-not-built', { cluster: cluster.name })
  return ctx
}

export interface MemberEntry {
  member: string
  id: string
  /** Learners have no vote. */
  votes: boolean
  /** Whether the cluster file lists the member's machine. */
  inFile: boolean
  peerUrls: string[]
  clientUrls: string[]
}

/** A member that has never started has no name, so its peer URL or ID is shown. */
const getMemberName = ({ name, peerUrls: [url], id }: EtcdMemberFacts): string => name || url || id

/** etcd's own member list. Throws etcd-quorum-missing if no majority responds. */
export const etcdMembers = (
  file: string | undefined,
  options: CommandOptions,
): Promise<MemberEntry[]> =>
  withReadOnlySession(file, options, async (session) => {
    const access = requireEtcdAccess(session)
    const { members } = await requireMemberList(access)
    const stale = findStaleMembers(access, members)

    return members.map((member) => {
      const { id, isLearner, peerUrls, clientUrls } = member
      return {
        member: getMemberName(member),
        id,
        votes: !isLearner,
        inFile: !stale.includes(member),
        peerUrls,
        clientUrls,
      }
    })
  })

/** The active alarms and their causes. */
export const etcdAlarms = (
  file: string | undefined,
  options: CommandOptions,
): Promise<AlarmState[]> =>
  withReadOnlySession(file, options, (session) => inspectAlarms(requireEtcdAccess(session)))

const toMemberRow = (member: string, role: MemberRow['role'], status?: EtcdStatus): MemberRow => {
  if (!status) return { member, role: 'unreachable', alarms: [] }

  const {
    version,
    dbSizeBytes: sizeBytes,
    dbSizeInUseBytes: inUseBytes,
    dbQuotaBytes: quotaBytes,
    revision,
  } = status

  const alarms = status.alarms
    .filter((alarm) => alarm.memberId === status.memberId)
    .map((alarm) => alarm.alarm)
  return { member, role, version, sizeBytes, inUseBytes, quotaBytes, revision, alarms }
}

const getMemberRole = (member: EtcdMemberFacts, status?: EtcdStatus): MemberRow['role'] => {
  if (member.isLearner) return 'learner'
  return status?.leaderId === member.id ? 'leader' : 'follower'
}

/**
 * The members in etcd's own list, including those that are not in the file. Without a quorum, the
 * members in the file.
 */
export const etcdStatus = (
  file: string | undefined,
  options: CommandOptions,
): Promise<MemberRow[]> =>
  withReadOnlySession(file, options, async (session) => {
    const access = requireEtcdAccess(session)
    const callOptions = { deadlineMs: 3000 }
    const list = await readMemberList(access)
    if (!list) {
      return Promise.all(
        access.etcd.map(async ({ machine, client }) =>
          toMemberRow(
            machine,
            'no leader',
            await client.status(callOptions).catch(fallBackTo(undefined)),
          ),
        ),
      )
    }

    return Promise.all(
      list.members.map(async (member) => {
        const status = await queryMember(access, list, member, (client) =>
          client.status(callOptions),
        )
        return toMemberRow(getMemberName(member), getMemberRole(member, status), status)
      }),
    )
  })

interface MemberChange<T> {
  /** Throws what `work` would throw before its first change. */
  check: (access: EtcdAccess) => Promise<unknown>
  work: (access: EtcdAccess) => Promise<T>
  countChanges: (result: T) => number
}

/** Changes etcd members while the cluster is locked for other changes. */
const changeMembers = async <T>(
  { verb, ...step }: ListedStep & { verb: string },
  file: string | undefined,
  options: ChangeOptions,
  { check, work, countChanges }: MemberChange<T>,
): Promise<T> => {
  const target = await findMaintenanceTarget(file, options.emit)
  const command = createSingleStepCommand(step, {
    verb,
    intent: { kind: 'operation' },
    checkPreconditions: async ({ session }) => check(requireEtcdAccess(await session())),
    run: async ({ session }) => work(requireEtcdAccess(await session())),
    getOutcome: (result: T): ChangeOutcome => ({ changed: countChanges(result) }),
  })

  return runChange(command, target, options)
}

/** Disarms the alarms whose cause is gone. Returns all alarms, disarmed or not. */
export const etcdDisarm = (
  file: string | undefined,
  options: ChangeOptions,
): Promise<AlarmState[]> =>
  changeMembers(
    { verb: 'etcd alarms', id: 'etcd/disarm', title: 'alarms whose cause is gone are disarmed' },
    file,
    options,
    {
      check: requireMemberList,
      work: (access) => inspectAlarms(access, { disarm: true }),
      countChanges: (alarms) => alarms.filter(({ ended }) => ended).length,
    },
  )

/**
 * Defragments one member after another, the leader last. Disarms an active NOSPACE alarm.
 */
export const etcdDefrag = (
  file: string | undefined,
  options: ChangeOptions & { always?: boolean },
): Promise<DefragmentResult[]> =>
  changeMembers(
    {
      verb: 'etcd defrag',
      id: 'etcd/defragment',
      title: 'members are defragmented, one after another',
      risk: 'failover',
    },
    file,
    options,
    {
      check: (access) => requireReclaimable(access, options),
      work: (access) => reclaimSpace(access, options),
      countChanges: (members) => members.length,
    },
  )

const requireMember = async (access: EtcdAccess, machine: string): Promise<EtcdMemberFacts> => {
  const spec = getMachineByName(access.cluster.machines, machine)
  const { members } = await requireMemberList(access)
  const member = findMachineMember(members, spec)
  if (member) return member

  throw problemError('invalid-usage', {
    command: 'etcd move-leader',
    what: `${machine} is not an etcd member`,
    remedy: `name one of the members: ${members.map(getMemberName).join(', ')}`,
  })
}

/** Moves the leader away from a machine, before work on that machine. */
export const etcdMoveLeader = (
  file: string | undefined,
  machine: string,
  options: ChangeOptions,
): Promise<void> =>
  changeMembers(
    {
      verb: 'etcd move-leader',
      id: `etcd/move-leader/${machine}`,
      title: 'is not the leader',
      machine,
      risk: 'failover',
    },
    file,
    options,
    {
      check: (access) => requireMember(access, machine),
      work: async (access) => transferEtcdLeadership(access, await requireMember(access, machine)),
      countChanges: () => 1,
    },
  )

export interface EtcdSnapshot extends SavedSnapshot {
  /** quorate's keys that its Secrets need, and the file of this computer that keeps them. */
  encryption?: { keys: string[]; path: string }
}

/** Saves an etcd snapshot from a healthy follower to a local file. */
export const etcdSnapshot = (
  file: string | undefined,
  path: string,
  options: CommandOptions,
): Promise<EtcdSnapshot> =>
  withReadOnlySession(file, options, async (session) => {
    const step = 'etcd/snapshot'
    const onProgress = (done: number, total: number): void =>
      options.emit({ type: 'step.progress', step, done, total, unit: 'bytes' })
    const { saved, description: forms } = await saveAndDescribeSnapshot(
      requireEtcdAccess(session),
      resolve(path),
      { onProgress },
      listSecretForms,
    )

    const keys = forms.filter((form) => form !== identityProvider)
    if (keys.length === 0) return saved

    return { ...saved, encryption: { keys, path: join(session.state.pki, encryptionKeysFileName) } }
  })
