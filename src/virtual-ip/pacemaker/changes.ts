// Starts, reconfigures and stops Corosync and Pacemaker when load balancers are added or removed,
// or when the cluster switches to or from keepalived. `VipChanges` says when each hook runs.

import { balancers, listApiEndpointAddresses } from '../../model/cluster.js'
import {
  type Balancer,
  type Host,
  joinHostNames,
  listHeldAddresses,
  type Task,
  type VipChanges,
  type VipContext,
} from '../changes.js'
import { renderCib } from './cib.js'
import { findReferenceMember, type MemberState } from './member-state.js'
import {
  findNextMembershipTask,
  getOrCreateAuthKey,
  joinCorosync,
  readMemberStates,
  reconfigure,
  runMemberCommand,
  runTasksUntilDone,
} from './members.js'
import { isSameCorosyncMember } from './membership.js'
import { corosyncConfigPath as configPath, proxyAttribute, turnAgentPath } from './names.js'

/**
 * `aside` stops only Pacemaker, so the quorum stays. `end` also stops Corosync and deletes their
 * state.
 */
const retireHost = async (
  context: VipContext,
  host: Host,
  command: 'aside' | 'end',
  keepsAddresses = false,
): Promise<void> =>
  void (await host.run('virtual-ip/pacemaker/retire.sh', {
    verb: command,
    keep: keepsAddresses ? 'yes' : '',
    addresses: listApiEndpointAddresses(context.cluster).join(' '),
  }))

const runCibScript = (
  context: VipContext,
  host: Host,
  command: 'await' | 'compare' | 'apply' | 'holders',
  parameters = {},
): Promise<string> =>
  host.run('virtual-ip/pacemaker/cib.sh', {
    verb: command,
    cib: renderCib(context.cluster, context.timing),
    ...parameters,
  })

/** The states of these machines, and of the other members that they know. */
const withOtherMembers = async (
  context: VipContext,
  states: readonly MemberState[],
): Promise<MemberState[]> => {
  const otherAddresses = (findReferenceMember(states)?.present ?? []).filter(
    (address) => !states.some(({ host }) => host.address === address),
  )
  const hosts = await Promise.all(otherAddresses.map((address) => context.hostAt(address)))
  const reachableHosts = hosts.filter((host) => host !== undefined)

  return [...states, ...(await readMemberStates(context, reachableHosts))]
}

const filterJoined = <S extends MemberState>(states: readonly S[]): S[] =>
  states.filter(({ host }) => findReferenceMember(states)?.present.includes(host.address))

/**
 * Finds the next task towards the desired state, in which the balancers of the cluster file are the
 * Corosync members, are running, and have their configuration.
 */
const findNextMemberTask = async (context: VipContext): Promise<Task | undefined> => {
  const reachable = await context.balancers()
  if (reachable.length === 0) return undefined

  const states = await readMemberStates(context, reachable)
  const joined = filterJoined(states)

  // Start all members afresh: there is no address holder that a new member list could disrupt, and
  // no running member has a key to share.
  if (joined.every(({ key }) => key === undefined)) {
    const run = async (): Promise<void> => {
      const key = await getOrCreateAuthKey(context, states)
      await Promise.all(reachable.map((member) => joinCorosync(context, member, key)))
    }

    return { reason: `Corosync does not run on ${joinHostNames(reachable)}`, run }
  }

  const desired = balancers(context.cluster)
  const change = findNextMembershipTask(context, await withOtherMembers(context, states), {
    desired,
    startable: reachable,
    retire: (host) => retireHost(context, host, 'end'),
  })
  if (change) return change

  const stopped = joined.filter(({ idle }) => idle.length > 0).map(({ host }) => host)
  if (stopped.length > 0) {
    return {
      reason: `Pacemaker does not run on ${joinHostNames(stopped)}`,
      run: async () =>
        void (await Promise.all(stopped.map((host) => runMemberCommand(context, host, 'start')))),
    }
  }

  // The desired corosync.conf would also give a vote to a new balancer that is unreachable, so it
  // is written only once all balancers vote.
  const voters = findReferenceMember(states)?.listed.filter(({ votes }) => votes > 0)
  if (voters?.length !== desired.length) return undefined

  const hosts = joined.map(({ host }) => host)
  const isOutdated = await Promise.all(hosts.map((host) => host.isOutdated()))
  const outdated = hosts.filter((_, i) => isOutdated[i])
  if (outdated.length === 0) return undefined

  return {
    reason: `${configPath} differs on ${joinHostNames(outdated)}`,
    run: () => reconfigure(context, hosts, (host) => host.configure()),
  }
}

/** Starts all reachable balancers, waits until they have joined, and returns them. */
const startMembers = async (context: VipContext, readyAttribute = ''): Promise<Balancer[]> => {
  await runTasksUntilDone(context, () => findNextMemberTask(context))
  const reachable = await context.balancers()
  const [first] = reachable
  if (first) {
    await runCibScript(context, first, 'await', {
      members: reachable.map(({ name }) => name).join(' '),
      ready: readyAttribute,
    })
  }

  return reachable
}

/** Removes a member from the node list, after any members that have stopped and will not return. */
const leave = (context: VipContext, leaving: Host): Promise<void> => {
  let knownHosts: readonly Host[] = [leaving]
  return runTasksUntilDone(context, async () => {
    const states = await withOtherMembers(context, await readMemberStates(context, knownHosts))
    knownHosts = states.map(({ host }) => host)

    const { listed = [], present = [] } = findReferenceMember(states) ?? {}
    const staying = listed.filter(
      (member) =>
        present.includes(member.address) ||
        balancers(context.cluster).some((other) => isSameCorosyncMember(member, other)),
    )

    const desired = staying.filter(({ address }) => address !== leaving.address)
    return findNextMembershipTask(context, states, {
      desired,
      startable: [],
      retire: (host) => retireHost(context, host, 'end'),
    })
  })
}

const isOn: VipChanges['isOn'] = ({ written }) => written.includes(configPath)

/** Every change of the members keeps the quorum (membership.ts). */
export const changes: VipChanges = {
  config: configPath,
  ownFiles: [configPath],
  isOn,
  minRemainingBalancers: 2,

  // Starts stopped members first, so that restarting another member does not lose the quorum.
  introduce: async (context) => {
    const stopped = (await context.balancers()).filter(
      ({ facts }) => isOn(facts) && context.units.some((unit) => facts.units[unit] !== 'active'),
    )
    if (stopped.length === 0) return undefined

    // If it cannot start with its present files, `settle` repairs them or reports why.
    const start = `systemctl start ${context.units.join(' ')} || true`
    return {
      reason: `${joinHostNames(stopped)} stopped`,
      run: async () => void (await Promise.all(stopped.map((member) => member.sh(start)))),
    }
  },

  release: async (context, previous) => {
    const members = previous.filter(({ facts }) => isOn(facts))
    if (members.length === 0) return undefined

    const countHeldAddresses = (member: Balancer): number =>
      listHeldAddresses(member, listApiEndpointAddresses(context.cluster)).length

    const run = async (): Promise<void> => {
      // Holders leave last, so that the address moves only once.
      for (const member of members.sort((a, b) => countHeldAddresses(a) - countHeldAddresses(b))) {
        await leave(context, member)
        await retireHost(context, member, 'end')
      }
    }

    return { reason: `${joinHostNames(members)} no longer a load balancer`, run }
  },

  leave,

  // Starts a member that has lost its files. The next gate waits for it.
  start: async (context, balancer) => {
    const states = await readMemberStates(context, await context.balancers())
    const { listed = [], present = [] } = findReferenceMember(states) ?? {}
    const membersWithKey = filterJoined(states).filter(({ key }) => key !== undefined)
    if (present.includes(balancer.address)) {
      await runMemberCommand(context, balancer, 'start')
    } else if (
      membersWithKey.length > 0 &&
      listed.some((member) => isSameCorosyncMember(member, balancer))
    ) {
      await joinCorosync(
        context,
        balancer,
        await getOrCreateAuthKey(context, membersWithKey),
        listed,
      )
    }
  },

  settle: async (context) => {
    const [first] = await context.balancers()
    if (!first) return undefined

    const reason =
      (await findNextMemberTask(context))?.reason ??
      (await runCibScript(context, first, 'compare')).trim()
    if (!reason) return undefined

    return {
      reason,
      run: async () => {
        await startMembers(context)
        await runCibScript(context, first, 'apply')
      },
    }
  },

  // Pacemaker takes over the resources that it finds running. So the address stays where it is, and
  // no connection ends.
  claim: async (context) => {
    const reachable = await startMembers(context, proxyAttribute)
    const holder =
      reachable.find(
        (member) => listHeldAddresses(member, [context.cluster.endpoint.address]).length > 0,
      ) ?? reachable[0]
    if (!holder) return []

    for (const member of reachable) {
      await member.run('virtual-ip/pacemaker/adopt.sh', {
        agent: turnAgentPath,
        verb: member === holder ? 'start' : 'stop',
      })
    }

    await runCibScript(context, holder, 'apply')
    const output = await runCibScript(context, holder, 'holders')
    return [...new Set(output.split('\n').filter(Boolean))]
  },

  stepAside: (context, host) => retireHost(context, host, 'aside', true),

  // The holder stops after the others, so the address does not move. Corosync stops last, because
  // the holder needs its quorum.
  retire: async (context, reachable, keeping) => {
    const keepsAddress = ({ name }: Balancer): boolean => keeping.includes(name)
    const holders = reachable.filter(
      (member) =>
        !keepsAddress(member) &&
        listHeldAddresses(member, listApiEndpointAddresses(context.cluster)).length > 0,
    )
    const standbys = reachable.filter(
      (member) => !keepsAddress(member) && !holders.includes(member),
    )

    for (const group of [reachable.filter(keepsAddress), standbys, holders]) {
      await Promise.all(
        group.map((member) => retireHost(context, member, 'aside', keepsAddress(member))),
      )
    }

    await Promise.all(
      reachable.map((member) => retireHost(context, member, 'end', keepsAddress(member))),
    )
  },
}
