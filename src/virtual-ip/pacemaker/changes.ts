import { balancers, entryAddresses } from '../../model/cluster.js'
import {
  type Balancer,
  type Changes,
  type Host,
  heldBy,
  namesOf,
  type Site,
  type Task,
} from '../changes.js'
import { renderCib } from './cib.js'
import { type MemberState, referenceOf } from './member-state.js'
import { join, keyOf, nextChange, reconfigure, runUntilNone, statesOf, tell } from './members.js'
import { isSame } from './membership.js'
import { corosyncConfigPath as config, proxyAttribute, turnAgentPath } from './names.js'

const end = async (site: Site, host: Host, verb: 'aside' | 'end', keep = false): Promise<void> =>
  void (await host.run('virtual-ip/pacemaker/retire.sh', {
    verb,
    keep: keep ? 'yes' : '',
    addresses: entryAddresses(site.cluster).join(' '),
  }))

const queryCib = (
  site: Site,
  host: Host,
  verb: 'await' | 'compare' | 'apply' | 'holders',
  more = {},
): Promise<string> =>
  host.run('virtual-ip/pacemaker/cib.sh', {
    verb,
    cib: renderCib(site.cluster, site.timing),
    ...more,
  })

/** The states of these machines, and of the other members that they know. */
const withOtherMembers = async (
  site: Site,
  states: readonly MemberState[],
): Promise<MemberState[]> => {
  const others = (referenceOf(states)?.present ?? []).filter(
    (address) => !states.some(({ host }) => host.address === address),
  )
  const hosts = await Promise.all(others.map((address) => site.hostAt(address)))

  return [
    ...states,
    ...(await statesOf(
      site,
      hosts.flatMap((host) => host ?? []),
    )),
  ]
}

const joinedOf = <S extends MemberState>(states: readonly S[]): S[] =>
  states.filter(({ host }) => referenceOf(states)?.present.includes(host.address))

/**
 * The next task until the balancers of the cluster file are the members, run, and have their
 * configuration.
 */
const nextForMembers = async (site: Site): Promise<Task | undefined> => {
  const all = await site.balancers()
  if (all.length === 0) return undefined

  const states = await statesOf(site, all)
  const joined = joinedOf(states)

  // No address has a holder that a new list could cost. Members without a key cannot share theirs.
  if (joined.every(({ key }) => key === undefined)) {
    const run = async (): Promise<void> => {
      const key = await keyOf(site, states)
      await Promise.all(all.map((one) => join(site, one, key)))
    }

    return { reason: `Corosync does not run on ${namesOf(all)}`, run }
  }

  const desired = balancers(site.cluster)
  const change = nextChange(site, await withOtherMembers(site, states), {
    desired,
    startable: all,
    retire: (host) => end(site, host, 'end'),
  })
  if (change) return change

  const stopped = joined.filter(({ idle }) => idle.length > 0).map(({ host }) => host)
  if (stopped.length > 0) {
    return {
      reason: `Pacemaker does not run on ${namesOf(stopped)}`,
      run: async () => void (await Promise.all(stopped.map((host) => tell(site, host, 'start')))),
    }
  }

  // The wanted file gives votes also to a new balancer that does not respond.
  if (referenceOf(states)?.listed.filter(({ votes }) => votes > 0).length !== desired.length) {
    return undefined
  }

  const hosts = joined.map(({ host }) => host)
  const isOutdated = await Promise.all(hosts.map((host) => host.isOutdated()))
  const outdated = hosts.filter((_, i) => isOutdated[i])
  if (outdated.length === 0) return undefined

  return {
    reason: `${config} differs on ${namesOf(outdated)}`,
    run: () => reconfigure(site, hosts, (host) => host.configure()),
  }
}

/** Waits until all balancers that respond take part. Returns them. */
const startMembers = async (site: Site, ready = ''): Promise<Balancer[]> => {
  await runUntilNone(site, () => nextForMembers(site))
  const all = await site.balancers()
  for (const one of all.slice(0, 1)) {
    await queryCib(site, one, 'await', { members: all.map(({ name }) => name).join(' '), ready })
  }

  return all
}

/** Takes one member out of the list, after those that have ended and will not return. */
const leave = (site: Site, leaving: Host): Promise<void> => {
  let known: readonly Host[] = [leaving]
  return runUntilNone(site, async () => {
    const states = await withOtherMembers(site, await statesOf(site, known))
    known = states.map(({ host }) => host)

    const { listed = [], present = [] } = referenceOf(states) ?? {}
    const stays = listed.filter(
      (one) =>
        present.includes(one.address) ||
        balancers(site.cluster).some((other) => isSame(one, other)),
    )

    const desired = stays.filter(({ address }) => address !== leaving.address)
    return nextChange(site, states, {
      desired,
      startable: [],
      retire: (host) => end(site, host, 'end'),
    })
  })
}

const isOn: Changes['isOn'] = ({ written }) => written.includes(config)

/** Every change of the members keeps the quorum (membership.ts). */
export const changes: Changes = {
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
      reason: `${namesOf(stopped)} stopped`,
      run: async () => void (await Promise.all(stopped.map((one) => one.sh(start)))),
    }
  },

  release: async (site, previous) => {
    const members = previous.filter(({ facts }) => isOn(facts))
    if (members.length === 0) return undefined

    const holds = (one: Balancer): number => heldBy(one, entryAddresses(site.cluster)).length

    const run = async (): Promise<void> => {
      for (const member of members.sort((a, b) => holds(a) - holds(b))) {
        await leave(site, member).then(() => end(site, member, 'end'))
      }
    }

    return { reason: `${namesOf(members)} no longer a load balancer`, run }
  },

  leave,

  // A member that has lost its files. The next gate waits for it.
  start: async (site, balancer) => {
    const states = await statesOf(site, await site.balancers())
    const { listed = [], present = [] } = referenceOf(states) ?? {}
    const keyed = joinedOf(states).filter(({ key }) => key !== undefined)
    if (present.includes(balancer.address)) {
      await tell(site, balancer, 'start')
    } else if (keyed.length > 0 && listed.some((one) => isSame(one, balancer))) {
      await join(site, balancer, await keyOf(site, keyed), listed)
    }
  },

  settle: async (site) => {
    const [first] = await site.balancers()
    if (!first) return undefined

    const reason =
      (await nextForMembers(site))?.reason ?? (await queryCib(site, first, 'compare')).trim()
    if (!reason) return undefined

    return {
      reason,
      run: () => startMembers(site).then(async () => void (await queryCib(site, first, 'apply'))),
    }
  },

  // Pacemaker takes over the resources that it finds running. So the address stays where it is, and
  // no connection ends.
  claim: async (site) => {
    const all = await startMembers(site, proxyAttribute)
    const holder =
      all.find((one) => heldBy(one, [site.cluster.endpoint.address]).length > 0) ?? all[0]
    if (!holder) return []

    for (const one of all) {
      await one.run('virtual-ip/pacemaker/adopt.sh', {
        agent: turnAgentPath,
        verb: one === holder ? 'start' : 'stop',
      })
    }

    await queryCib(site, holder, 'apply')
    return [...new Set((await queryCib(site, holder, 'holders')).split('\n').filter(Boolean))]
  },

  stepAside: (site, host) => end(site, host, 'aside', true),

  // The holder stops after the others, so the address does not move. Corosync stops last, because
  // the holder needs its quorum.
  retire: async (site, all, keeping) => {
    const keeps = ({ name }: Balancer): boolean => keeping.includes(name)
    const holders = all.filter(
      (one) => !keeps(one) && heldBy(one, entryAddresses(site.cluster)).length > 0,
    )

    for (const group of [
      all.filter(keeps),
      all.filter((one) => !keeps(one) && !holders.includes(one)),
      holders,
    ]) {
      await Promise.all(group.map((one) => end(site, one, 'aside', keeps(one))))
    }

    await Promise.all(all.map((one) => end(site, one, 'end', keeps(one))))
  },
}
