// Changes the Corosync membership on the load balancers: reads their state, runs one task, and
// reads again until nothing is left. membership.ts decides which change is safe next.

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

/**
 * The commands of member.sh. `mark` flags a configuration change that Corosync has not loaded yet.
 */
type MemberCommand = 'state' | 'key' | 'mark' | 'unmark' | 'reload' | 'stop' | 'start' | 'forget'

export const runMemberCommand = (
  context: VipContext,
  host: Host,
  command: MemberCommand,
  parameters: Readonly<Record<string, string>> = {},
): Promise<string> =>
  host.run('virtual-ip/pacemaker/member.sh', {
    verb: command,
    units: context.units.join(' '),
    ...parameters,
  })

export const readMemberStates = <H extends Host>(
  context: VipContext,
  hosts: readonly H[],
): Promise<MemberState<H>[]> =>
  Promise.all(
    hosts.map(async (host) =>
      parseMemberState(host, await runMemberCommand(context, host, 'state')),
    ),
  )

const nodelistPattern = /^nodelist \{$[\s\S]*?^\}$/m

const writeNodeList = (
  context: VipContext,
  host: Host,
  members: readonly Member[],
): Promise<void> => {
  const fullConfig = renderCorosync(context.cluster, context.timing, members)
  return host.amend(corosyncConfigPath, (text) =>
    nodelistPattern.test(text)
      ? text.replace(nodelistPattern, () => nodelistPattern.exec(fullConfig)?.[0] ?? '')
      : fullConfig,
  )
}

/** Changes the files of the members, then lets all of them read theirs at once. */
export const reconfigure = async <H extends Host>(
  context: VipContext,
  hosts: readonly H[],
  write: (host: H) => Promise<void>,
): Promise<void> => {
  await Promise.all(
    hosts.map((host) => runMemberCommand(context, host, 'mark').then(() => write(host))),
  )

  const [first] = hosts
  if (first) await runMemberCommand(context, first, 'reload')

  await Promise.all(hosts.map((host) => runMemberCommand(context, host, 'unmark')))
}

/**
 * The key that one of these machines has, or a new one with the length that corosync-keygen uses.
 * In base64.
 */
export const getOrCreateAuthKey = async (
  context: VipContext,
  states: readonly MemberState[],
): Promise<string> => {
  const keyHolder = states.find(({ key }) => key !== undefined)
  return keyHolder
    ? runMemberCommand(context, keyHolder.host, 'key')
    : randomBytes(256).toString('base64')
}

/**
 * Starts a balancer that is not among the running members, with their key and list. Without
 * `members`, with the list of the cluster file.
 */
export const joinCorosync = async (
  context: VipContext,
  balancer: Balancer,
  key: string,
  members?: readonly Member[],
): Promise<void> => {
  await runMemberCommand(context, balancer, 'stop')
  await balancer.configure()
  if (members) await writeNodeList(context, balancer, members)
  await runMemberCommand(context, balancer, 'start', {
    key,
    cib: renderCib(context.cluster, context.timing),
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
const findKeyRepair = (context: VipContext, joined: readonly MemberState[]): Task | undefined => {
  const keyless = joined.find(({ key }) => key === undefined)
  const isKeyAvailable = joined.some(({ key }) => key !== undefined)
  if (!keyless || !isKeyAvailable) return undefined

  return {
    reason: `${keyless.host.name} has lost its key`,
    run: async () => {
      await runMemberCommand(context, keyless.host, 'start', {
        key: await getOrCreateAuthKey(context, joined),
      })
    },
  }
}

/** Returns a task that removes a node from Pacemaker that Corosync no longer lists. */
const findStaleNodeRemoval = (
  context: VipContext,
  joined: readonly MemberState[],
  listed: readonly Member[],
): Task | undefined => {
  for (const { host, pacemakerNodes } of joined) {
    const stale = pacemakerNodes.find(
      ({ id }) => !listed.some(({ address }) => getCorosyncNodeId(address) === id),
    )
    if (!stale) continue

    const isNameReused = listed.some(({ name }) => name === stale.name)
    const node = stale.name && !isNameReused ? stale.name : String(stale.id)
    return {
      reason: `Pacemaker remembers the node ${node}`,
      run: async () => {
        await runMemberCommand(context, host, 'forget', { node })
      },
    }
  }

  return undefined
}

/**
 * Finds the next change to the running members: repairs first, then a step towards the goal.
 * `states` covers all reachable machines. Undefined if nothing is left to do, or if no member runs.
 */
export const findNextMembershipTask = (
  context: VipContext,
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
      run: () => reconfigure(context, hosts, (host) => writeNodeList(context, host, members)),
    }
  }

  const keyRepair = findKeyRepair(context, joined)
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

  const staleNodeRemoval = findStaleNodeRemoval(context, joined, listed)
  if (staleNodeRemoval) return staleNodeRemoval

  const addresses = startable.map(({ address }) => address)
  const change = findNextMembershipMove(reference, desired, addresses)
  if (!change) return undefined
  if (change.kind === 'list') return buildListTask(change.reason, change.members)
  if (change.kind === 'stuck') return buildStuckTask(change.reason)

  if (change.kind === 'stop') {
    const host = findHost(change.member)
    if (!host) return buildUnreachableTask(change.member)

    return { reason: change.reason, run: () => retire(host) }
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
      change.members.some(({ address }) => address === balancer.address) && !isJoining(balancer),
  )

  const run = async (): Promise<void> => {
    const key = await getOrCreateAuthKey(context, joined)
    await Promise.all(starting.map((balancer) => joinCorosync(context, balancer, key, listed)))
  }

  return { reason: change.reason, run }
}

/** Longer than Corosync needs for a new membership. */
const effectTimeoutMs = 60_000
/** A task that comes up more often than this is not making progress. */
const maxTaskRepeats = 20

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
    if (reasons.filter((candidate) => candidate === reason).length > maxTaskRepeats) throwStuck()
    signal?.throwIfAborted()
    await task.run()

    const pollNextTask = async (): Promise<{ task: Task | undefined } | undefined> => {
      const nextTask = await findNextTask()
      return nextTask?.reason === reason ? undefined : { task: nextTask }
    }

    const waitsFor = `Pacemaker to apply a change (${reason})`
    const retryOptions = { waitsFor, everyMs: 300, withinMs: effectTimeoutMs, signal }
    task = (await until(retryOptions, pollNextTask, throwStuck)).task
  }
}
