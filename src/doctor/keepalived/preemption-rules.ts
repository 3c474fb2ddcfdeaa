// The doctor rule for VRRP preemption, which causes a second failover when a failed balancer
// returns.

import type { Rule } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import { keepAcceptingPackets } from './accept-mode.js'
import { type Balancer, listApiBalancers, locateKeyword } from './balancers.js'
import { findLastBlock } from './blocks.js'
import { confirmCheckWorks, suggestZeroWeights } from './check-corrections.js'
import { createBlockEdits } from './edits.js'
import { listInstanceChecks } from './tracking-rules.js'

const isPreferred = ({ instance, peers }: Balancer): boolean =>
  peers.length > 0
    ? peers.every((peer) => (instance.priority ?? 0) > (peer.instance.priority ?? 255))
    : findLastBlock(instance.block.children, 'state')?.words[1] === 'MASTER'

const immediatePreemption: Rule = {
  id: 'keepalived/takes-back',
  title: 'A balancer takes the virtual IP back as soon as it returns',
  explanation:
    'Each move of the address breaks all connections, so a balancer that preempts turns one failure into two interruptions, and a balancer ' +
    'that fails again and again into many. nopreempt needs state BACKUP, a priority below 255, and checks with weight 0 on all balancers.',
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      const { instance, peers, config, name } = balancer
      const lines = instance.block.children
      const preemptsAtOnce = instance.preempts && !findLastBlock(lines, 'preempt_delay')
      if (!preemptsAtOnce || config.partial || !isPreferred(balancer)) continue

      const findingLine = locateKeyword(
        balancer,
        findLastBlock(lines, 'state') ? 'state' : 'priority',
      )
      const weightedCheck = listInstanceChecks(balancer).find(({ weight }) => weight !== 0)
      const peersHaveZeroWeights =
        peers.length > 0 &&
        peers.every((peer) => listInstanceChecks(peer).every(({ weight }) => weight === 0))

      const confirmation = confirmFirst(
        'grep -rw weight /etc/keepalived',
        'shows no other weight than 0 on the other balancers',
        'one of them keeps the virtual IP when its check fails',
      )

      yield {
        ...findingLine,
        message: `The instance ${instance.name} has the highest priority, and preempts at once.`,
        consequence: `When ${name} returns after a failure, the virtual IP moves a second time, and all connections break again.`,
        correction: [
          ...(peersHaveZeroWeights ? [] : [confirmation]),
          ...confirmCheckWorks(site, balancer, findingLine, weightedCheck),
          ...keepAcceptingPackets(balancer, findingLine),
          ...suggestZeroWeights(balancer, findingLine, weightedCheck),
          ...createBlockEdits(findingLine).set(instance.block, {
            ...(findLastBlock(lines, 'state') && { state: 'BACKUP' }),
            ...(instance.priority === 255 && { priority: 254 }),
            nopreempt: '',
          }),
        ],
      }
    }
  },
}

export const preemptionRules: readonly Rule[] = [immediatePreemption]
