import { randomBytes } from 'node:crypto'
import { until } from '../../base/until.js'
import { problemError } from '../../model/problem.js'
import type { Balancer, Host, Task, VipContext } from '../changes.js'
import { renderCib } from './cib.js'
import { getCorosyncNodeId, renderCorosync } from './corosync.js'
import {
  findReferenceMember,
  formatMemberList,
  type MemberState,
  parseMemberState,
} from './member-state.js'
import { findNextMembershipMove, type Member, type MemberIdentity } from './membership.js'
import { corosyncConfigPath } from './names.js'

type MemberCommand = 'state' | 'key' | 'mark' | 'unmark' | 'reload' | 'stop' | 'start' | 'forget'

export const runMemberCommand = (
  site: VipContext,
  host: Host,
  command: MemberCommand,
  parameters: Readonly<Record<string, string>> = {},
): Promise<string> =>
  host.run('virtual-ip/pacemaker/member.sh', {
    verb: command,
    units: site.units.join(' '),
    ...parameters,
  })

export const readMemberStates = <H extends Host>(
  site: VipContext,
  hosts: readonly H[],
): Promise<MemberState<H>[]> =>
  Promise.all(
    hosts.map(async (host) => parseMemberState(host, await runMemberCommand(site, host, 'state'))),
  )

const nodelistPattern = /^nodelist \{$[\s\S]*?^\}$/m

const writeNodeList = (site: VipContext, host: Host, members: readonly Member[]): Promise<void> => {
  const fullConfig = renderCorosync(site.cluster, site.timing, members)
  return host.amend(corosyncConfigPath, (text) =>
    nodelistPattern.test(text)
      ? text.replace(nodelistPattern, () => nodelistPattern.exec(fullConfig)?.[0] ?? '')
      : fullConfig,
  )
}

/** Changes the files of the members, then lets all of them read theirs at once. */
export const reconfigure = async <H extends Host>(
  site: VipContext,
  hosts: readonly H[],
  write: (host: H) => Promise<void>,
): Promise<void> => {
  await Promise.all(
    hosts.map((host) => runMemberCommand(site, host, 'mark').then(() => write(host))),
  )

  const [first] = hosts
  if (first) await runMemberCommand(site, first, 'reload')

  await Promise.all(hosts.map((host) => runMemberCommand(site, host, 'unmark')))
}

/**
 * The key that one of these machines has, or a new one with the length that corosync-keygen uses.
 * In base64.
 */
export const getOrCreateAuthKey = async (
  site: VipContext,
  states: readonly MemberState[],
): Promise<string> => {
  const keyHolder = states.find(({ key }) => key !== undefined)
  return keyHolder
    ? runMemberCommand(site, keyHolder.host, 'key')
    : randomBytes(256).toString('base64')
}

/**
 * Starts a balancer that is not among the running members, with their key and list. Without
 * `members`, with the list of the cluster file.
 */
export const joinCorosync = async (
  site: VipContext,
  balancer: Balancer,
  key: string,
  members?: readonly Member[],
): Promise<void> => {
  await runMemberCommand(site, balancer, 'stop')
  await balancer.configure()
  if (members) await writeNodeList(site, balancer, members)
  await runMemberCommand(site, balancer, 'start', {
    key,
    cib: renderCib(site.cluster, site.timing),
  })
}

export interface MembershipGoal {
  desired: readonly MemberIdentity[]
  /** The desired members that may be started. */
  startable: readonly Balancer[]
  /** Stops a member for good. */
  retire: (host: Host) => Promise<void>
}

const buildStuckTask = (reason: string): Task => ({
  reason,
  run: () => Promise.reject(problemError('balancer-members-stuck', { reason })),
})

const buildUnreachableTask = ({ name, address }: MemberIdentity): Task =>
  buildStuckTask(`${name} takes part, but quorate cannot log in to ${address}`)

/** Returns a task that copies the auth key to a running member that has lost it. */
const findKeyRepair = (site: VipContext, joined: readonly MemberState[]): Task | undefined => {
  const keyless = joined.find(({ key }) => key === undefined)
  const isKeyAvailable = joined.some(({ key }) => key !== undefined)
  if (!keyless || !isKeyAvailable) return undefined

  return {
    reason: `${keyless.host.name} has lost its key`,
    run: async () => {
      await runMemberCommand(site, keyless.host, 'start', {
        key: await getOrCreateAuthKey(site, joined),
      })
    },
  }
}

/** Returns a task that removes a node from Pacemaker that Corosync no longer lists. */
const findStaleNodeRemoval = (
  site: VipContext,
  joined: readonly MemberState[],
  listed: readonly Member[],
): Task | undefined => {
  for (const { host, remembered } of joined) {
    const stale = remembered.find(
      ({ id }) => !listed.some(({ address }) => getCorosyncNodeId(address) === id),
    )
    if (!stale) continue

    const isNameReused = listed.some(({ name }) => name === stale.name)
    const node = stale.name && !isNameReused ? stale.name : String(stale.id)
    return {
      reason: `Pacemaker remembers the node ${node}`,
      run: async () => {
        await runMemberCommand(site, host, 'forget', { node })
      },
    }
  }

  return undefined
}

/**
 * Finds the next change to the running members: repairs first, then a move towards the goal.
 * `states` covers all reachable machines. Undefined if nothing is left to do, or if no member runs.
 */
export const findNextMembershipTask = (
  site: VipContext,
  states: readonly MemberState[],
  { desired, startable, retire }: MembershipGoal,
): Task | undefined => {
  const reference = findReferenceMember(states)
  if (!reference) return undefined

  const { listed, present } = reference
  const joined = states.filter(({ host }) => present.includes(host.address))

  const hosts = joined.map(({ host }) => host)
  const findHost = ({ address }: MemberIdentity): Host | undefined =>
    hosts.find((host) => host.address === address)

  const buildListTask = (reason: string, members: readonly Member[]): Task => {
    const unreachable = listed.find(
      (member) => present.includes(member.address) && !findHost(member),
    )
    if (unreachable) return buildUnreachableTask(unreachable)

    return {
      reason,
      run: () => reconfigure(site, hosts, (host) => writeNodeList(site, host, members)),
    }
  }

  const keyRepair = findKeyRepair(site, joined)
  if (keyRepair) return keyRepair

  const outdated = joined.find(
    (state) => state.isChanged || formatMemberList(state.listed) !== formatMemberList(listed),
  )
  if (outdated) {
    return buildListTask(
      `Corosync on ${outdated.host.name} does not have the expected configuration`,
      listed,
    )
  }

  const staleNodeRemoval = findStaleNodeRemoval(site, joined, listed)
  if (staleNodeRemoval) return staleNodeRemoval

  const addresses = startable.map(({ address }) => address)
  const move = findNextMembershipMove(reference, desired, addresses)
  if (!move) return undefined
  if (move.kind === 'list') return buildListTask(move.reason, move.members)
  if (move.kind === 'stuck') return buildStuckTask(move.reason)

  if (move.kind === 'stop') {
    const host = findHost(move.member)
    if (!host) return buildUnreachableTask(move.member)

    return { reason: move.reason, run: () => retire(host) }
  }

  // A balancer that runs with the right key and list is about to join. It is not restarted, because
  // Pacemaker can miss a stop request while it starts.
  const digest = joined.find(({ key }) => key !== undefined)?.key

  const isJoining = ({ address }: Host): boolean =>
    states.some(
      (state) =>
        state.host.address === address &&
        state.key === digest &&
        formatMemberList(state.listed) === formatMemberList(listed),
    )

  const starting = startable.filter(
    (balancer) =>
      move.members.some(({ address }) => address === balancer.address) && !isJoining(balancer),
  )

  const run = async (): Promise<void> => {
    const key = await getOrCreateAuthKey(site, joined)
    await Promise.all(starting.map((balancer) => joinCorosync(site, balancer, key, listed)))
  }

  return { reason: move.reason, run }
}

/** Longer than Corosync needs for a new membership. */
const effectTimeoutMs = 60_000

/**
 * Runs one task after another, each when the previous one has had its effect. Throws
 * balancer-members-stuck if that does not happen.
 */
export const runTasksUntilDone = async (
  { signal }: VipContext,
  findNextTask: () => Promise<Task | undefined>,
): Promise<void> => {
  const reasons: string[] = []
  let task = await findNextTask()

  while (task) {
    const { reason } = task

    const throwStuck = (): never => {
      throw problemError('balancer-members-stuck', { reason })
    }

    reasons.push(reason)
    if (reasons.filter((candidate) => candidate === reason).length > 20) throwStuck()
    signal?.throwIfAborted()
    await task.run()

    const pollNextTask = async (): Promise<{ task: Task | undefined } | undefined> => {
      const nextTask = await findNextTask()
      return nextTask?.reason === reason ? undefined : { task: nextTask }
    }

    task = (
      await until({ everyMs: 300, withinMs: effectTimeoutMs, signal }, pollNextTask, throwStuck)
    ).task
  }
}
