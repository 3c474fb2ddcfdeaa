// Health checks for load balancers that choose the holder of the virtual IP by majority vote, as
// Pacemaker does and keepalived does not.

import { balancers, type Cluster } from '../model/cluster.js'
import type { BalancerFacts, Observed } from '../model/observed.js'
import { decidesByMajority, getVipManager } from '../virtual-ip/managers.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatFindingNames,
  formatNameList,
  type OptionalData,
} from './check.js'
import { needsBalancerLogins, needsClusterFile, needsManagedConfiguration } from './requirements.js'

/**
 * Returns a finding for each balancer. It is unknown if the balancer is unreachable, or if
 * `inspect` returns undefined because a fact is missing.
 */
export const inspectBalancers = <Data extends OptionalData = never>(
  cluster: Cluster,
  observed: Observed,
  inspect: (facts: BalancerFacts) => Finding<Data> | undefined,
): Finding<Data>[] =>
  balancers(cluster).map(({ name }) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    const finding = facts && facts.reachable !== false ? inspect(facts) : undefined
    return (
      finding ?? findingUnknown(name, `the state of ${getVipManager(cluster)?.title} is unknown`)
    )
  })

/** Values for the placeholders in problem hints: journalctl's unit flags and the repair command. */
export const getVipHintData = (cluster: Cluster): { units: string; repair: string } => {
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
  requires: [needsBalancerLogins],
  evaluate: (cluster, observed) => {
    const count = balancers(cluster).length
    const findings = inspectBalancers(cluster, observed, ({ machine, vote }) => {
      if (!vote) return undefined
      if (vote.quorate) return findingOk(machine)

      const text = vote.error ?? `no quorum, sees only ${formatNameList(vote.seen ?? [])}`
      return findingFailed(machine, text, { data: getVipHintData(cluster) })
    })

    return evaluateFindings(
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
  requires: [needsClusterFile],
  evaluate: (cluster, observed) => {
    const desiredMembers = balancers(cluster).map(({ name }) => name)
    const findings = inspectBalancers(cluster, observed, ({ machine, vote = {} }) => {
      const { members, expected } = vote
      if (!members) return undefined
      if (members.toSorted().join() !== desiredMembers.toSorted().join()) {
        return findingFailed(machine, `its members are ${formatNameList(members)}`)
      }

      return expected === desiredMembers.length
        ? findingOk(machine)
        : findingFailed(machine, `expects ${expected} votes instead of ${desiredMembers.length}`)
    })

    return evaluateFindings(findings, 'balancer-members-differ', formatFindingNames)
  },
})

const unrestrictedCheck = defineCheck({
  id: 'virtual-ip/unrestricted',
  description: 'no standby, maintenance mode or constraint restricts the virtual IP',
  needs: ['balancers'],
  // If a restriction keeps a balancer from taking over, `virtual-ip/standby` fails too.
  isAdvisory: true,
  applies: decidesByMajority,
  requires: [needsManagedConfiguration],
  evaluate: (cluster, observed) => {
    const findings = inspectBalancers(cluster, observed, ({ machine, restrictions }) => {
      if (!restrictions) return undefined

      const [restriction] = restrictions
      if (!restriction) return findingOk(machine)

      return findingFailed(machine, restriction.what, { data: { repair: restriction.undo } })
    })

    return evaluateFindings(findings, 'virtual-ip-restricted', formatFindingNames)
  },
})

const encryptedCheck = defineCheck({
  id: 'virtual-ip/encrypted',
  description: 'the votes of the balancers are authenticated and encrypted',
  needs: ['balancers'],
  isAdvisory: true,
  applies: decidesByMajority,
  requires: [needsManagedConfiguration],
  evaluate: (cluster, observed) => {
    const findings = inspectBalancers(cluster, observed, ({ machine, encrypted }) => {
      if (encrypted === undefined) return undefined
      return encrypted
        ? findingOk(machine)
        : findingFailed(machine, 'runs without a cipher or a hash')
    })

    return evaluateFindings(findings, 'balancer-votes-unencrypted', formatFindingNames)
  },
})

export const majorityChecks: readonly Check[] = [
  quorumCheck,
  membersCheck,
  unrestrictedCheck,
  encryptedCheck,
]
