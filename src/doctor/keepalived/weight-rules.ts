import type { Rule, Site } from '../program.js'
import { apiBalancersOf, at, type Balancer, doubtAboutPair, otherName } from './balancers.js'
import { lastOf } from './blocks.js'
import { beforeRelyingOn, withoutWeights } from './check-corrections.js'
import { isPlaceholder } from './instance.js'
import { checksOf, staysAfterStop } from './tracking-rules.js'

/** True if a failed check only changes the priority and never releases the virtual IP. */
const hasOnlyWeightedChecks = (balancer: Balancer): boolean =>
  balancer.instance.checks.length > 0 &&
  !balancer.instance.tracksMore &&
  checksOf(balancer).every(
    ({ weight, stopsKeepalived, block }) =>
      weight !== 0 &&
      !stopsKeepalived &&
      !isPlaceholder(lastOf(block.children, 'weight')?.words[1] ?? ''),
  )

/** A positive weight applies while its check passes, and a negative weight while it fails. */
const getEffectivePriority = ({ instance }: Balancer, checksPass: boolean): number => {
  const adjustment = instance.checks
    .filter(({ weight }) => (checksPass ? weight > 0 : weight < 0))
    .reduce((sum, { weight }) => sum + weight, 0)

  return Math.min(254, (instance.priority ?? Number.NaN) + adjustment)
}

const locateAndCorrectWeight = (site: Site, balancer: Balancer) => {
  const [check] = checksOf(balancer)
  const entry = balancer.instance.tracked.find(({ entry }) => entry.words[1] === 'weight')?.entry
  const findingLine = at(
    entry ?? lastOf(check?.block.children ?? [], 'weight') ?? balancer.instance.block,
  )

  return {
    ...findingLine,
    correction: [
      ...beforeRelyingOn(site, balancer, findingLine, check),
      ...withoutWeights(balancer, findingLine, check),
    ],
  }
}

/** A script that is not given may stop keepalived itself, as those of many guides do. */
const describeImpact = (balancer: Balancer): ReturnType<typeof staysAfterStop> => {
  const impact = staysAfterStop(balancer)
  const isCertain = checksOf(balancer).every(({ kind }) => kind !== 'unknown')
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
    for (const balancer of apiBalancersOf(site)) {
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
        message: `After a failed check the priority is ${failedPriority}, which is not below the ${getEffectivePriority(bestPeer, true)} of ${otherName(bestPeer)}.`,
        ...describeImpact(balancer),
        doubt: doubtAboutPair(balancer, bestPeer),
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
    for (const balancer of apiBalancersOf(site)) {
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
