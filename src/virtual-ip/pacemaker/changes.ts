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
import { corosyncConfigPath as config, proxyAttribute, turnAgentPath } from './names.js'

const retireHost = async (
  site: VipContext,
  host: Host,
  command: 'aside' | 'end',
  keep = false,
): Promise<void> =>
  void (await host.run('virtual-ip/pacemaker/retire.sh', {
    verb: command,
    keep: keep ? 'yes' : '',
    addresses: listApiEndpointAddresses(site.cluster).join(' '),
  }))

const runCibScript = (
  site: VipContext,
  host: Host,
  command: 'await' | 'compare' | 'apply' | 'holders',
  parameters = {},
): Promise<string> =>
  host.run('virtual-ip/pacemaker/cib.sh', {
    verb: command,
    cib: renderCib(site.cluster, site.timing),
    ...parameters,
  })

/** The states of these machines, and of the other members that they know. */
const withOtherMembers = async (
  site: VipContext,
  states: readonly MemberState[],
): Promise<MemberState[]> => {
  const otherAddresses = (findReferenceMember(states)?.present ?? []).filter(
    (address) => !states.some(({ host }) => host.address === address),
  )
  const hosts = await Promise.all(otherAddresses.map((address) => site.hostAt(address)))
  const reachableHosts = hosts.filter((host) => host !== undefined)

  return [...states, ...(await readMemberStates(site, reachableHosts))]
}

const filterJoined = <S extends MemberState>(states: readonly S[]): S[] =>
  states.filter(({ host }) => findReferenceMember(states)?.present.includes(host.address))

/**
 * Finds the next task towards the desired state, in which the balancers of the cluster file are the
 * Corosync members, are running, and have their configuration.
 */
const findNextMemberTask = async (site: VipContext): Promise<Task | undefined> => {
  const reachable = await site.balancers()
  if (reachable.length === 0) return undefined

  const states = await readMemberStates(site, reachable)
  const joined = filterJoined(states)

  // Start all members afresh: there is no address holder that a new member list could disrupt, and
  // no running member has a key to share.
  if (joined.every(({ key }) => key === undefined)) {
    const run = async (): Promise<void> => {
      const key = await getOrCreateAuthKey(site, states)
      await Promise.all(reachable.map((member) => joinCorosync(site, member, key)))
    }

    return { reason: `Corosync does not run on ${joinHostNames(reachable)}`, run }
  }

  const desired = balancers(site.cluster)
  const change = findNextMembershipTask(site, await withOtherMembers(site, states), {
    desired,
    startable: reachable,
    retire: (host) => retireHost(site, host, 'end'),
  })
  if (change) return change

  const stopped = joined.filter(({ idle }) => idle.length > 0).map(({ host }) => host)
  if (stopped.length > 0) {
    return {
      reason: `Pacemaker does not run on ${joinHostNames(stopped)}`,
      run: async () =>
        void (await Promise.all(stopped.map((host) => runMemberCommand(site, host, 'start')))),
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
    reason: `${config} differs on ${joinHostNames(outdated)}`,
    run: () => reconfigure(site, hosts, (host) => host.configure()),
  }
}

/** Starts all reachable balancers, waits until they have joined, and returns them. */
const startMembers = async (site: VipContext, readyAttribute = ''): Promise<Balancer[]> => {
  await runTasksUntilDone(site, () => findNextMemberTask(site))
  const reachable = await site.balancers()
  const [first] = reachable
  if (first) {
    await runCibScript(site, first, 'await', {
      members: reachable.map(({ name }) => name).join(' '),
      ready: readyAttribute,
    })
  }

  return reachable
}

/** Removes a member from the node list, after any members that have stopped and will not return. */
const leave = (site: VipContext, leaving: Host): Promise<void> => {
  let knownHosts: readonly Host[] = [leaving]
  return runTasksUntilDone(site, async () => {
    const states = await withOtherMembers(site, await readMemberStates(site, knownHosts))
    knownHosts = states.map(({ host }) => host)

    const { listed = [], present = [] } = findReferenceMember(states) ?? {}
    const staying = listed.filter(
      (member) =>
        present.includes(member.address) ||
        balancers(site.cluster).some((other) => isSameCorosyncMember(member, other)),
    )

    const desired = staying.filter(({ address }) => address !== leaving.address)
    return findNextMembershipTask(site, states, {
      desired,
      startable: [],
      retire: (host) => retireHost(site, host, 'end'),
    })
  })
}

const isOn: VipChanges['isOn'] = ({ written }) => written.includes(config)

/** Every change of the members keeps the quorum (membership.ts). */
export const changes: VipChanges = {
  config,
  ownFiles: [config],
  isOn,
  leastStaying: 2,

  // The restart of another member must not cost the quorum.
  introduce: async (site) => {
    const stopped = (await site.balancers()).filter(
      ({ facts }) => isOn(facts) && site.units.some((unit) => facts.units[unit] !== 'active'),
    )
    if (stopped.length === 0) return undefined

    // If it cannot start with its present files, `settle` repairs them or reports why.
    const start = `systemctl start ${site.units.join(' ')} || true`
    return {
      reason: `${joinHostNames(stopped)} stopped`,
      run: async () => void (await Promise.all(stopped.map((member) => member.sh(start)))),
    }
  },

  release: async (site, previous) => {
    const members = previous.filter(({ facts }) => isOn(facts))
    if (members.length === 0) return undefined

    const countHeldAddresses = (member: Balancer): number =>
      listHeldAddresses(member, listApiEndpointAddresses(site.cluster)).length

    const run = async (): Promise<void> => {
      for (const member of members.sort((a, b) => countHeldAddresses(a) - countHeldAddresses(b))) {
        await leave(site, member)
        await retireHost(site, member, 'end')
      }
    }

    return { reason: `${joinHostNames(members)} no longer a load balancer`, run }
  },

  leave,

  // Starts a member that has lost its files. The next gate waits for it.
  start: async (site, balancer) => {
    const states = await readMemberStates(site, await site.balancers())
    const { listed = [], present = [] } = findReferenceMember(states) ?? {}
    const membersWithKey = filterJoined(states).filter(({ key }) => key !== undefined)
    if (present.includes(balancer.address)) {
      await runMemberCommand(site, balancer, 'start')
    } else if (
      membersWithKey.length > 0 &&
      listed.some((member) => isSameCorosyncMember(member, balancer))
    ) {
      await joinCorosync(site, balancer, await getOrCreateAuthKey(site, membersWithKey), listed)
    }
  },

  settle: async (site) => {
    const [first] = await site.balancers()
    if (!first) return undefined

    const reason =
      (await findNextMemberTask(site))?.reason ??
      (await runCibScript(site, first, 'compare')).trim()
    if (!reason) return undefined

    return {
      reason,
      run: async () => {
        await startMembers(site)
        await runCibScript(site, first, 'apply')
      },
    }
  },

  // Pacemaker takes over the resources that it finds running. So the address stays where it is, and
  // no connection ends.
  claim: async (site) => {
    const reachable = await startMembers(site, proxyAttribute)
    const holder =
      reachable.find(
        (member) => listHeldAddresses(member, [site.cluster.endpoint.address]).length > 0,
      ) ?? reachable[0]
    if (!holder) return []

    for (const member of reachable) {
      await member.run('virtual-ip/pacemaker/adopt.sh', {
        agent: turnAgentPath,
        verb: member === holder ? 'start' : 'stop',
      })
    }

    await runCibScript(site, holder, 'apply')
    const output = await runCibScript(site, holder, 'holders')
    return [...new Set(output.split('\n').filter(Boolean))]
  },

  stepAside: (site, host) => retireHost(site, host, 'aside', true),

  // The holder stops after the others, so the address does not move. Corosync stops last, because
  // the holder needs its quorum.
  retire: async (site, reachable, keeping) => {
    const keepsAddress = ({ name }: Balancer): boolean => keeping.includes(name)
    const holders = reachable.filter(
      (member) =>
        !keepsAddress(member) &&
        listHeldAddresses(member, listApiEndpointAddresses(site.cluster)).length > 0,
    )
    const standbys = reachable.filter(
      (member) => !keepsAddress(member) && !holders.includes(member),
    )

    for (const group of [reachable.filter(keepsAddress), standbys, holders]) {
      await Promise.all(
        group.map((member) => retireHost(site, member, 'aside', keepsAddress(member))),
      )
    }

    await Promise.all(
      reachable.map((member) => retireHost(site, member, 'end', keepsAddress(member))),
    )
  },
}
