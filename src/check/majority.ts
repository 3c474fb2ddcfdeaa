import { balancers, type Cluster } from '../model/cluster.js'
import type { BalancerFacts, Observed } from '../model/observed.js'
import { decidesByMajority, getVipManager } from '../virtual-ip/managers.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  formatFindingNames,
  listed,
  notSeen,
  wrong,
} from './claim.js'
import { withBalancerLogins, withClusterFile, withOwnConfiguration } from './requirements.js'

/**
 * Returns a finding for each balancer. It is unknown if the balancer is unreachable, or if
 * `inspect` returns undefined because a fact is missing.
 */
export const perBalancer = (
  cluster: Cluster,
  observed: Observed,
  inspect: (facts: BalancerFacts) => Finding | undefined,
): Finding[] =>
  balancers(cluster).map(({ name }) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    const finding = facts && facts.reachable !== false ? inspect(facts) : undefined
    return finding ?? notSeen(name, `the state of ${getVipManager(cluster)?.title} is unknown`)
  })

/** Values for the placeholders in problem hints: journalctl's unit flags and the repair command. */
export const commandsOf = (cluster: Cluster): { units: string; repair: string } => {
  const { units = [], checks } = getVipManager(cluster) ?? {}
  return {
    units: units.map((unit) => `-u ${unit.replace(/\.service$/, '')}`).join(' '),
    repair: checks?.repair ?? '',
  }
}

/**
 * Reports only those balancers as failed whose vote does not count at present. Guards rely on that:
 * stopping such a balancer cannot break the quorum.
 */
const quorumCheck = defineCheck({
  id: 'virtual-ip/quorum',
  description: 'every balancer is part of the majority that decides on the virtual IP',
  needs: ['balancers'],
  applies: decidesByMajority,
  requires: [withBalancerLogins],
  evaluate: (cluster, observed) => {
    const count = balancers(cluster).length
    const findings = perBalancer(cluster, observed, ({ machine, vote }) => {
      if (!vote) return undefined
      if (vote.quorate) return fine(machine)

      const text = vote.error ?? `no quorum, sees only ${listed(vote.seen ?? [])}`
      return wrong(machine, text, { data: commandsOf(cluster) })
    })

    return evaluateAll(
      findings,
      'balancer-outside-quorum',
      `${count} of ${count} vote, ${getVipManager(cluster)?.needed(count)} are needed`,
    )
  },
})

const membersCheck = defineCheck({
  id: 'virtual-ip/members',
  description: 'every balancer counts the votes of exactly the balancers in the file',
  needs: ['balancers'],
  applies: decidesByMajority,
  requires: [withClusterFile],
  evaluate: (cluster, observed) => {
    const desiredMembers = balancers(cluster).map(({ name }) => name)
    const findings = perBalancer(cluster, observed, ({ machine, vote = {} }) => {
      const { members, expected } = vote
      if (!members) return undefined
      if (members.toSorted().join() !== desiredMembers.toSorted().join()) {
        return wrong(machine, `its members are ${listed(members)}`)
      }

      return expected === desiredMembers.length
        ? fine(machine)
        : wrong(machine, `expects ${expected} votes instead of ${desiredMembers.length}`)
    })

    return evaluateAll(findings, 'balancer-members-differ', formatFindingNames)
  },
})

const unrestrictedCheck = defineCheck({
  id: 'virtual-ip/unrestricted',
  description: 'no standby, maintenance mode or constraint restricts the virtual IP',
  needs: ['balancers'],
  // If a restriction keeps a balancer from taking over, `virtual-ip/standby` fails too.
  advice: true,
  applies: decidesByMajority,
  requires: [withOwnConfiguration],
  evaluate: (cluster, observed) => {
    const findings = perBalancer(cluster, observed, ({ machine, restrictions }) => {
      if (!restrictions) return undefined

      const [restriction] = restrictions
      if (!restriction) return fine(machine)

      return wrong(machine, restriction.what, { data: { repair: restriction.undo } })
    })

    return evaluateAll(findings, 'virtual-ip-restricted', formatFindingNames)
  },
})

const encryptedCheck = defineCheck({
  id: 'virtual-ip/encrypted',
  description: 'the votes of the balancers are authenticated and encrypted',
  needs: ['balancers'],
  advice: true,
  applies: decidesByMajority,
  requires: [withOwnConfiguration],
  evaluate: (cluster, observed) => {
    const findings = perBalancer(cluster, observed, ({ machine, encrypted }) => {
      if (encrypted === undefined) return undefined
      return encrypted ? fine(machine) : wrong(machine, 'runs without a cipher or a hash')
    })

    return evaluateAll(findings, 'balancer-votes-unencrypted', formatFindingNames)
  },
})

/** Checks for clusters whose balancers choose the holder of the virtual IP by majority vote. */
export const majorityChecks: readonly Check[] = [
  quorumCheck,
  membersCheck,
  unrestrictedCheck,
  encryptedCheck,
]
