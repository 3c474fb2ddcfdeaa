// Doctor rules for weighted keepalived checks. Their failure only lowers the VRRP priority, which
// may not be enough to trigger a failover.

import type { Rule, Site } from '../analyzer.js'
import {
  type Balancer,
  describePeer,
  findDoubtAboutPair,
  listApiBalancers,
  locateBlock,
} from './balancers.js'
import { findLastBlock } from './blocks.js'
import { confirmCheckWorks, suggestZeroWeights } from './check-corrections.js'
import { isPlaceholder } from './instance.js'
import { describeStuckVirtualIp, listInstanceChecks } from './tracking-rules.js'

/** True if a failed check only changes the priority and never releases the virtual IP. */
const hasOnlyWeightedChecks = (balancer: Balancer): boolean =>
  balancer.instance.checks.length > 0 &&
  !balancer.instance.tracksMore &&
  listInstanceChecks(balancer).every(
    ({ weight, stopsKeepalived, block }) =>
      weight !== 0 &&
      !stopsKeepalived &&
      !isPlaceholder(findLastBlock(block.children, 'weight')?.words[1] ?? ''),
  )

/** A positive weight applies while its check passes, and a negative weight while it fails. */
const getEffectivePriority = ({ instance }: Balancer, checksPass: boolean): number => {
  const adjustment = instance.checks
    .filter(({ weight }) => (checksPass ? weight > 0 : weight < 0))
    .reduce((sum, { weight }) => sum + weight, 0)

  return Math.min(254, (instance.priority ?? Number.NaN) + adjustment)
}

const locateAndCorrectWeight = (site: Site, balancer: Balancer) => {
  const [check] = listInstanceChecks(balancer)
  const entry = balancer.instance.tracked.find(({ entry }) => entry.words[1] === 'weight')?.entry
  const findingLine = locateBlock(
    entry ?? findLastBlock(check?.block.children ?? [], 'weight') ?? balancer.instance.block,
  )

  return {
    ...findingLine,
    correction: [
      ...confirmCheckWorks(site, balancer, findingLine, check),
      ...suggestZeroWeights(balancer, findingLine, check),
    ],
  }
}

/** Adds a caveat for a script that could not be analysed: many guides' scripts stop keepalived. */
const describeImpact = (balancer: Balancer): ReturnType<typeof describeStuckVirtualIp> => {
  const impact = describeStuckVirtualIp(balancer)
  const isCertain = listInstanceChecks(balancer).every(({ kind }) => kind !== 'unknown')
  return isCertain
    ? impact
    : {
        ...impact,
        consequence: `${impact.consequence.slice(0, -1)}, unless the script stops keepalived itself.`,
      }
}

const weightTooSmall: Rule = {
  id: 'keepalived/weight-too-small',
  title: 'A failed check does not lower the priority enough',
  explanation:
    'A check with a weight only changes the priority. The address moves if the priority of the holder falls below that of a standby; ' +
    'equal is not enough. With weight 0, a failure always releases the address.',
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      const [bestPeer] = balancer.peers.toSorted(
        (a, b) => getEffectivePriority(b, true) - getEffectivePriority(a, true),
      )
      const failedPriority = Math.max(1, getEffectivePriority(balancer, false))
      if (
        !bestPeer ||
        !hasOnlyWeightedChecks(balancer) ||
        !balancer.peers.every((peer) => failedPriority >= getEffectivePriority(peer, true))
      ) {
        continue
      }

      yield {
        ...locateAndCorrectWeight(site, balancer),
        message: `After a failed check the priority is ${failedPriority}, which is not below the ${getEffectivePriority(bestPeer, true)} of ${describePeer(bestPeer)}.`,
        ...describeImpact(balancer),
        doubt: findDoubtAboutPair(balancer, bestPeer),
      }
    }
  },
}

const weightWithoutPreemption: Rule = {
  id: 'keepalived/nopreempt-weight',
  title: 'With nopreempt, a check with a weight moves nothing',
  explanation:
    'A standby with nopreempt never takes the address from a holder that still sends adverts, however low its priority is. Only a check ' +
    'with weight 0 makes the holder release it.',
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      const standbys = balancer.peers.length > 0 ? balancer.peers : [balancer]
      if (!hasOnlyWeightedChecks(balancer) || standbys.some(({ instance }) => instance.preempts)) {
        continue
      }

      yield {
        ...locateAndCorrectWeight(site, balancer),
        message:
          'A failed check only lowers the priority, and with nopreempt a standby does not take over for that.',
        ...describeImpact(balancer),
      }
    }
  },
}

export const weightRules: readonly Rule[] = [weightTooSmall, weightWithoutPreemption]
