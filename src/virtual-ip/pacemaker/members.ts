import { randomBytes } from 'node:crypto'
import { until } from '../../base/until.js'
import { problemError } from '../../model/problem.js'
import type { Balancer, Host, Site, Task } from '../changes.js'
import { renderCib } from './cib.js'
import { nodeIdOf, renderCorosync } from './corosync.js'
import { listText, type MemberState, parseMemberState, referenceOf } from './member-state.js'
import { type Member, type Named, nextMove } from './membership.js'
import { corosyncConfigPath } from './names.js'

type Verb = 'state' | 'key' | 'mark' | 'unmark' | 'reload' | 'stop' | 'start' | 'forget'

export const tell = (
  site: Site,
  host: Host,
  verb: Verb,
  more: Readonly<Record<string, string>> = {},
): Promise<string> =>
  host.run('virtual-ip/pacemaker/member.sh', { verb, units: site.units.join(' '), ...more })

export const statesOf = <H extends Host>(
  site: Site,
  hosts: readonly H[],
): Promise<MemberState<H>[]> =>
  Promise.all(hosts.map(async (host) => parseMemberState(host, await tell(site, host, 'state'))))

const nodelist = /^nodelist \{$[\s\S]*?^\}$/m

const writeList = (site: Site, host: Host, members: readonly Member[]): Promise<void> => {
  const whole = renderCorosync(site.cluster, site.timing, members)
  return host.amend(corosyncConfigPath, (text) =>
    nodelist.test(text) ? text.replace(nodelist, () => nodelist.exec(whole)?.[0] ?? '') : whole,
  )
}

/** Changes the files of the members, then lets all of them read theirs at once. */
export const reconfigure = async <H extends Host>(
  site: Site,
  hosts: readonly H[],
  write: (host: H) => Promise<void>,
): Promise<void> => {
  await Promise.all(hosts.map((host) => tell(site, host, 'mark').then(() => write(host))))
  for (const host of hosts.slice(0, 1)) await tell(site, host, 'reload')
  await Promise.all(hosts.map((host) => tell(site, host, 'unmark')))
}

/**
 * The key that one of these machines has, or a new one with the length that corosync-keygen uses.
 * In base64.
 */
export const keyOf = async (site: Site, states: readonly MemberState[]): Promise<string> => {
  const owner = states.find(({ key }) => key !== undefined)
  return owner ? tell(site, owner.host, 'key') : randomBytes(256).toString('base64')
}

/**
 * Starts a balancer that is not among the running members, with their key and list. Without
 * `members`, with the list of the cluster file.
 */
export const join = async (
  site: Site,
  balancer: Balancer,
  key: string,
  members?: readonly Member[],
): Promise<void> => {
  await tell(site, balancer, 'stop')
  await balancer.configure()
  if (members) await writeList(site, balancer, members)
  await tell(site, balancer, 'start', { key, cib: renderCib(site.cluster, site.timing) })
}

export interface Goal {
  desired: readonly Named[]
  /** Those of them that may be started. */
  startable: readonly Balancer[]
  /** Stops a member for good. */
  retire: (host: Host) => Promise<void>
}

/**
 * The next change of the running members. `states`: of all that respond. Undefined if there is
 * none, or if no member runs.
 */
export const nextChange = (
  site: Site,
  states: readonly MemberState[],
  { desired, startable, retire }: Goal,
): Task | undefined => {
  const reference = referenceOf(states)
  if (!reference) return undefined

  const { listed, present } = reference
  const joined = states.filter(({ host }) => present.includes(host.address))

  const refused = (reason: string): Task => ({
    reason,
    run: () => Promise.reject(problemError('balancer-members-stuck', { reason })),
  })

  const list = (reason: string, members: readonly Member[]): Task => {
    const silent = listed.find(
      ({ address }) =>
        present.includes(address) && !joined.some(({ host }) => host.address === address),
    )
    if (silent) {
      return refused(`${silent.name} takes part, but quorate cannot log in to ${silent.address}`)
    }

    const hosts = joined.map(({ host }) => host)
    return { reason, run: () => reconfigure(site, hosts, (host) => writeList(site, host, members)) }
  }

  const keyless = joined.find(({ key }) => key === undefined)
  if (keyless && joined.some(({ key }) => key !== undefined)) {
    return {
      reason: `${keyless.host.name} has lost its key`,
      run: async () =>
        void (await tell(site, keyless.host, 'start', { key: await keyOf(site, joined) })),
    }
  }

  const behind = joined.find((one) => one.isChanged || listText(one.listed) !== listText(listed))
  if (behind) {
    return list(`Corosync on ${behind.host.name} has another configuration than it should`, listed)
  }

  for (const { host, remembered } of joined) {
    const stale = remembered.find(
      ({ id }) => !listed.some(({ address }) => nodeIdOf(address) === id),
    )
    if (!stale) continue

    // Its successor may have the same name.
    const node =
      stale.name && !listed.some(({ name }) => name === stale.name) ? stale.name : String(stale.id)
    return {
      reason: `Pacemaker remembers the node ${node}`,
      run: async () => void (await tell(site, host, 'forget', { node })),
    }
  }

  const addresses = startable.map(({ address }) => address)
  const move = nextMove(reference, desired, addresses)
  if (move?.kind === 'list') return list(move.reason, move.members)
  if (move?.kind === 'stuck') return refused(move.reason)
  if (move?.kind === 'stop') {
    const host = joined.find((one) => one.host.address === move.member.address)?.host
    if (!host) {
      return refused(
        `${move.member.name} takes part, but quorate cannot log in to ${move.member.address}`,
      )
    }

    return { reason: move.reason, run: () => retire(host) }
  }

  if (!move) return undefined

  // One that runs with the right key and list is about to join. Pacemaker can miss a request to
  // stop while it starts.
  const digest = joined.find(({ key }) => key !== undefined)?.key

  const isJoining = ({ address }: Host): boolean =>
    states.some(
      (state) =>
        state.host.address === address &&
        state.key === digest &&
        listText(state.listed) === listText(listed),
    )

  const starting = startable.filter(
    (one) => move.members.some(({ address }) => address === one.address) && !isJoining(one),
  )

  const run = async (): Promise<void> => {
    const key = await keyOf(site, joined)
    await Promise.all(starting.map((one) => join(site, one, key, listed)))
  }

  return { reason: move.reason, run }
}

/** Longer than Corosync needs for a new membership. */
const effectMs = 60_000

/**
 * Runs one task after another, each when the previous one has had its effect. Throws
 * balancer-members-stuck if that does not happen.
 */
export const runUntilNone = async (
  { signal }: Site,
  next: () => Promise<Task | undefined>,
): Promise<void> => {
  const reasons: string[] = []
  for (let task = await next(); task; ) {
    const { reason } = task

    const stuck = (): never => {
      throw problemError('balancer-members-stuck', { reason })
    }

    reasons.push(reason)
    if (reasons.filter((candidate) => candidate === reason).length > 20) stuck()
    signal?.throwIfAborted()
    await task.run()

    const look = async (): Promise<{ task: Task | undefined } | undefined> => {
      const found = await next()
      return found?.reason === reason ? undefined : { task: found }
    }

    task = (await until({ everyMs: 300, withinMs: effectMs, signal }, look, stuck)).task
  }
}
