import { firstConfirm } from '../correction.js'
import type { Rule } from '../program.js'
import { keepAcceptingPackets } from './accept-mode.js'
import { apiBalancersOf, type Balancer, lineOf } from './balancers.js'
import { lastOf } from './blocks.js'
import { beforeRelyingOn, withoutWeights } from './check-corrections.js'
import { editsAt } from './edits.js'
import { checksOf } from './tracking-rules.js'

const isPreferred = ({ instance, peers }: Balancer): boolean =>
  peers.length > 0
    ? peers.every((peer) => (instance.priority ?? 0) > (peer.instance.priority ?? 255))
    : lastOf(instance.block.children, 'state')?.words[1] === 'MASTER'

const immediatePreemption: Rule = {
  id: 'keepalived/takes-back',
  title: 'A balancer takes the virtual IP back as soon as it returns',
  explanation:
    'Each move of the address breaks all connections, so a balancer that preempts turns one failure into two interruptions, and a balancer ' +
    'that fails again and again into many. nopreempt needs state BACKUP, a priority below 255, and checks with weight 0 on all balancers.',
  *check(site) {
    for (const balancer of apiBalancersOf(site)) {
      const { instance, peers, config, name } = balancer
      const lines = instance.block.children
      const preemptsAtOnce = instance.preempts && !lastOf(lines, 'preempt_delay')
      if (!preemptsAtOnce || config.partial || !isPreferred(balancer)) continue

      const findingLine = lineOf(balancer, lastOf(lines, 'state') ? 'state' : 'priority')
      const weightedCheck = checksOf(balancer).find(({ weight }) => weight !== 0)
      const arePeersReady =
        peers.length > 0 &&
        peers.every((peer) => checksOf(peer).every(({ weight }) => weight === 0))

      const confirmation = firstConfirm(
        'grep -rw weight /etc/keepalived',
        'shows no other weight than 0 on the other balancers',
        'one of them keeps the virtual IP when its check fails',
      )

      yield {
        ...findingLine,
        message: `The instance ${instance.name} has the highest priority, and preempts at once.`,
        consequence: `When ${name} returns after a failure, the virtual IP moves a second time, and all connections break again.`,
        correction: [
          ...(arePeersReady ? [] : [confirmation]),
          ...beforeRelyingOn(site, balancer, findingLine, weightedCheck),
          ...keepAcceptingPackets(balancer, findingLine),
          ...withoutWeights(balancer, findingLine, weightedCheck),
          ...editsAt(findingLine).set(instance.block, {
            ...(lastOf(lines, 'state') && { state: 'BACKUP' }),
            ...(instance.priority === 255 && { priority: 254 }),
            nopreempt: '',
          }),
        ],
      }
    }
  },
}

export const preemptionRules: readonly Rule[] = [immediatePreemption]
