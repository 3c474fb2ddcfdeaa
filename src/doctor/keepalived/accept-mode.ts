// VRRP accept mode. With `no_accept` or strict mode, keepalived drops packets for the virtual IP on
// the machine that holds it, unless that machine has priority 255.

import { confirmFirst, type Located } from '../correction.js'
import type { Balancer } from './balancers.js'
import { type Block, findLastBlock, listBlockEntries } from './blocks.js'
import { createBlockEdits } from './edits.js'

/** The lines that make a holder drop packets for the virtual IP, unless its priority is 255. */
export const findDroppingLines = ({ instance, config }: Balancer): Block[] => {
  const lines = instance.block.children
  const globals = listBlockEntries(config.top, 'global_defs')
  // `vrrp_iptables` without a chain name turns the firewall rules off.
  if (findLastBlock(globals, 'vrrp_iptables')?.words.length === 1) return []

  const causes = [findLastBlock(lines, 'no_accept')]
  const accepts = findLastBlock(lines, 'accept') && instance.version === 3
  if (instance.strict && instance.peers.length === 0 && !accepts) {
    causes.push(findLastBlock(lines, 'strict_mode'), findLastBlock(globals, 'vrrp_strict'))
  }

  return causes.filter((line) => line !== undefined)
}

/**
 * Keeps the holder accepting packets. Every correction that lowers priority 255 must include this.
 */
export const keepAcceptingPackets = (balancer: Balancer, findingLine: Located): string[] => {
  const causes = findDroppingLines(balancer)
  if (balancer.instance.priority !== 255 || causes.length === 0) return []

  const removals = causes.flatMap(createBlockEdits(findingLine).remove)
  if (
    !balancer.instance.strict ||
    !findLastBlock(balancer.instance.block.children, 'authentication')
  ) {
    return removals
  }

  // Strict mode turns authentication off, so all balancers must leave it together.
  const outcome =
    'shows strict mode on no balancer after this change, and only then reload them together'
  return [
    confirmFirst('grep -r strict /etc/keepalived', outcome, 'two of them hold the virtual IP'),
    ...removals,
  ]
}
