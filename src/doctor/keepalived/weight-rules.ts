import type { Rule, Site } from '../program.js'
import { apiBalancersOf, at, type Balancer, doubtAboutPair, otherName } from './balancers.js'
import { lastOf } from './blocks.js'
import { beforeRelyingOn, withoutWeights } from './check-corrections.js'
import { isPlaceholder } from './instance.js'
import { checksOf, staysAfterStop } from './tracking-rules.js'

/** A failure only changes the priority. */
const onlyWeighs = (balancer: Balancer): boolean =>
  balancer.instance.checks.length > 0 &&
  !balancer.instance.tracksMore &&
  checksOf(balancer).every(
    ({ weight, stopsKeepalived, block }) =>
      weight !== 0 &&
      !stopsKeepalived &&
      !isPlaceholder(lastOf(block.children, 'weight')?.words[1] ?? ''),
  )

const priorityOf = ({ instance }: Balancer, works: boolean): number =>
  Math.min(
    254,
    (instance.priority ?? Number.NaN) +
      instance.checks.reduce((sum, { weight }) => sum + (weight > 0 === works ? weight : 0), 0),
  )

const withoutWeight = (site: Site, balancer: Balancer) => {
  const [check] = checksOf(balancer)
  const entry = balancer.instance.tracked.find(({ entry }) => entry.words[1] === 'weight')?.entry
  const home = at(entry ?? lastOf(check?.block.children ?? [], 'weight') ?? balancer.instance.block)

  return {
    ...home,
    correction: [
      ...beforeRelyingOn(site, balancer, home, check),
      ...withoutWeights(balancer, home, check),
    ],
  }
}

/** A script that is not given may stop keepalived itself, as those of many guides do. */
const staysDespiteCheck = (balancer: Balancer): ReturnType<typeof staysAfterStop> => {
  const stays = staysAfterStop(balancer)
  const isCertain = checksOf(balancer).every(({ kind }) => kind !== 'unknown')
  return isCertain
    ? stays
    : {
        ...stays,
        consequence: `${stays.consequence.slice(0, -1)}, unless the script stops keepalived itself.`,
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
      const [best] = balancer.peers.toSorted((a, b) => priorityOf(b, true) - priorityOf(a, true))
      const failed = Math.max(1, priorityOf(balancer, false))
      if (
        !best ||
        !onlyWeighs(balancer) ||
        !balancer.peers.every((peer) => failed >= priorityOf(peer, true))
      ) {
        continue
      }

      yield {
        ...withoutWeight(site, balancer),
        message: `After a failed check the priority is ${failed}, which is not below the ${priorityOf(best, true)} of ${otherName(best)}.`,
        ...staysDespiteCheck(balancer),
        doubt: doubtAboutPair(balancer, best),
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
      if (!onlyWeighs(balancer) || standbys.some(({ instance }) => instance.preempts)) continue

      yield {
        ...withoutWeight(site, balancer),
        message:
          'A failed check only lowers the priority, and with nopreempt a standby does not take over for that.',
        ...staysDespiteCheck(balancer),
      }
    }
  },
}

export const weightRules: readonly Rule[] = [weightTooSmall, weightWithoutPreemption]
