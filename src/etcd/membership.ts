import { EtcdError } from '../client/etcd-error.js'
import type { MachineSpec } from '../model/cluster.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { etcdPeerUrl } from '../render/etcd.js'
import { type EtcdAccess, retry } from './access.js'
import { handOverLeader } from './leader.js'
import {
  agreedMembers,
  type MemberList,
  memberAt,
  previousMembers,
  queryMember,
} from './members.js'

/**
 * Number of Raft entries that a learner may lag behind when it is promoted. etcd itself allows a
 * tenth of the log, which can be millions of entries.
 */
const largestLag = 1000

export interface Learner {
  member: EtcdMemberFacts
  /** All members, in the format that a joining member needs: `a=https://...,b=...`. */
  list: string
}

/**
 * This many attempts take longer than the 5 s after which etcd considers a restarted peer
 * connected.
 */
const patientRefusals = 12

/** etcd rejects a learner while another one is copying, or while too many voters are down. */
const isRefused = (error: unknown): boolean =>
  error instanceof EtcdError && /unhealthy cluster|too many learner/.test(error.text)

/**
 * Adds the machine to the member list as a learner, unless it is on the list. etcd rejects a
 * learner while one of three members is down. If that member is no longer in the cluster file, it
 * is removed first.
 */
export const addLearner = (access: EtcdAccess, machine: MachineSpec): Promise<Learner> => {
  let refusals = 0
  return retry(access, machine.name, 'adding the learner', async () => {
    const agreed = await agreedMembers(access)
    if (!agreed) return undefined

    const known = memberAt(agreed.members, machine)

    const add = async (): Promise<EtcdMemberFacts[]> => {
      // An interrupted join of a machine that is no longer in the file left this learner. etcd
      // accepts only one at a time.
      for (const stray of previousMembers(access, agreed.members)) {
        if (stray.isLearner) await agreed.client.memberRemove(stray.id)
      }
      try {
        return (await agreed.client.memberAdd([etcdPeerUrl(machine)])).members
      } catch (error) {
        if (isRefused(error) && ++refusals > patientRefusals) await removeDeadStale(access, agreed)
        throw error
      }
    }

    const members = known ? agreed.members : await add()
    const member = memberAt(members, machine)
    if (!member) return undefined

    // Names in this list only have to be different. A machine with a new address may be on it
    // twice, once with its old address.
    const labelOf = (one: EtcdMemberFacts): string =>
      one.id === member.id ? machine.name : one.name === machine.name ? one.id : one.name || one.id

    return {
      member,
      list: members.flatMap((one) => one.peerUrls.map((url) => `${labelOf(one)}=${url}`)).join(','),
    }
  })
}

/**
 * Removing a dead voter never increases the number of required votes, so it cannot endanger the
 * quorum.
 */
const removeDeadStale = async (access: EtcdAccess, list: MemberList): Promise<void> => {
  for (const member of previousMembers(access, list.members)) {
    const status = await queryMember(access, list, member, (client) =>
      client.status({ deadlineMs: 5000 }),
    )
    if (!status) await list.client.memberRemove(member.id)
  }
}

/** Promotes a learner to a voter as soon as its copy is up to date. */
export const promote = (access: EtcdAccess, machine: MachineSpec): Promise<true> =>
  retry(access, machine.name, 'promoting the learner', async () => {
    const agreed = await agreedMembers(access)
    const member = agreed && memberAt(agreed.members, machine)
    if (!agreed || !member) return undefined
    if (!member.isLearner) return true

    const own = access.etcd.find((one) => one.machine === machine.name)?.client
    const [mine, theirs] = await Promise.all([
      own?.status({ deadlineMs: 2000 }),
      agreed.client.status({ deadlineMs: 2000 }),
    ])
    if (!mine || theirs.raftIndex - mine.raftIndex > largestLag) return undefined

    await agreed.client.memberPromote(member.id)
    return true
  })

/**
 * Removes a member from the list. etcd rejects a removal that would lose the quorum; this is
 * retried.
 */
export const removeMember = async (access: EtcdAccess, member: EtcdMemberFacts): Promise<void> => {
  await handOverLeader(access, member)
  await retry(access, member.name || member.id, 'removing the member', async () => {
    const agreed = await agreedMembers(access)
    if (!agreed) return undefined

    if (agreed.members.some((candidate) => candidate.id === member.id)) {
      await agreed.client.memberRemove(member.id)
    }
    return true
  })

  await disarmPreviousMembers(access)
}

/**
 * Ends the alarms of members that are no longer on the list. If etcd has found that a member has
 * corrupt data, it rejects the requests of all clients, even after the member was removed.
 */
export const disarmPreviousMembers = async (access: EtcdAccess): Promise<void> => {
  const agreed = await agreedMembers(access)
  const { alarms = [] } = (await agreed?.client.status()) ?? {}
  for (const alarm of alarms) {
    if (!agreed?.members.some((member) => member.id === alarm.memberId)) {
      await agreed?.client.alarmDisarm(alarm)
    }
  }
}
