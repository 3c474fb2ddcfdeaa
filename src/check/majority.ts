import { balancers, type Cluster } from '../model/cluster.js'
import type { BalancerFacts, Observed } from '../model/observed.js'
import { decidesByMajority, getVipManager } from '../virtual-ip/managers.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  wrong,
} from './claim.js'
import { withBalancerLogins, withClusterFile, withOwnConfiguration } from './requirements.js'

/** `look` returns undefined if the facts lack what it needs. */
export const perBalancer = (
  cluster: Cluster,
  observed: Observed,
  look: (facts: BalancerFacts) => Finding | undefined,
): Finding[] =>
  balancers(cluster).map(({ name }) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    const found = facts && facts.reachable !== false ? look(facts) : undefined
    return found ?? notSeen(name, `the state of ${getVipManager(cluster)?.title} is unknown`)
  })

/** The parameters of the remedies. */
export const commandsOf = (cluster: Cluster): { units: string; repair: string } => {
  const { units = [], checks } = getVipManager(cluster) ?? {}
  return {
    units: units.map((unit) => `-u ${unit.replace(/\.service$/, '')}`).join(' '),
    repair: checks?.repair ?? '',
  }
}

const names = (all: readonly Finding[]): string => listed(all.map(({ name }) => name))

/**
 * Blames only balancers whose vote does not count now. Guards rely on that: stopping one of them
 * cannot end the quorum.
 */
const quorum = defineCheck({
  id: 'virtual-ip/quorum',
  claim: 'every balancer is part of the majority that decides on the virtual IP',
  needs: ['balancers'],
  applies: decidesByMajority,
  requires: [withBalancerLogins],
  judge: (cluster, observed) => {
    const count = balancers(cluster).length
    const findings = perBalancer(cluster, observed, ({ machine, vote }) => {
      if (!vote || vote.quorate) return vote && fine(machine)
      return wrong(machine, vote.error ?? `no quorum, sees only ${listed(vote.seen ?? [])}`, {
        data: commandsOf(cluster),
      })
    })

    return evaluateAll(
      findings,
      'balancer-outside-quorum',
      `${count} of ${count} vote, ${getVipManager(cluster)?.needed(count)} are needed`,
    )
  },
})

const members = defineCheck({
  id: 'virtual-ip/members',
  claim: 'every balancer counts the votes of exactly the balancers in the file',
  needs: ['balancers'],
  applies: decidesByMajority,
  requires: [withClusterFile],
  judge: (cluster, observed) => {
    const desired = balancers(cluster).map(({ name }) => name)
    const findings = perBalancer(
      cluster,
      observed,
      ({ machine, vote: { members, expected } = {} }) => {
        if (!members) return undefined
        if (members.toSorted().join() !== desired.toSorted().join()) {
          return wrong(machine, `its members are ${listed(members)}`)
        }

        return expected === desired.length
          ? fine(machine)
          : wrong(machine, `expects ${expected} votes instead of ${desired.length}`)
      },
    )

    return evaluateAll(findings, 'balancer-members-differ', names)
  },
})

const unrestricted = defineCheck({
  id: 'virtual-ip/unrestricted',
  claim: 'no standby, maintenance mode or constraint restricts the virtual IP',
  needs: ['balancers'],
  // `virtual-ip/standby` also fails for those that keep a balancer from taking over.
  advice: true,
  applies: decidesByMajority,
  requires: [withOwnConfiguration],
  judge: (cluster, observed) => {
    const findings = perBalancer(cluster, observed, ({ machine, restrictions }) => {
      const [first] = restrictions ?? []
      return first
        ? wrong(machine, first.what, { data: { repair: first.undo } })
        : restrictions && fine(machine)
    })

    return evaluateAll(findings, 'virtual-ip-restricted', names)
  },
})

const encrypted = defineCheck({
  id: 'virtual-ip/encrypted',
  claim: 'the votes of the balancers are authenticated and encrypted',
  needs: ['balancers'],
  advice: true,
  applies: decidesByMajority,
  requires: [withOwnConfiguration],
  judge: (cluster, observed) => {
    const findings = perBalancer(cluster, observed, ({ machine, encrypted }) => {
      if (encrypted === undefined) return undefined
      return encrypted ? fine(machine) : wrong(machine, 'runs without a cipher or a hash')
    })

    return evaluateAll(findings, 'balancer-votes-unencrypted', names)
  },
})

export const majorityChecks: readonly Check[] = [quorum, members, unrestricted, encrypted]
