import { type Cluster, isNode, type MachineSpec } from '../model/cluster.js'
import { nginxNeedsNonlocalBind } from './nginx.js'

export const sysctlPath = '/etc/sysctl.d/90-quorate.conf'

/**
 * The network sysctls, which are per machine even with a shared kernel. guest/services/network.sh
 * sets the limits.
 */
export const renderSysctl = (cluster: Cluster, machine: MachineSpec): string => {
  const lines = ['# Written by quorate.']

  if (isNode(machine)) lines.push('# Forward packets to pods.', 'net.ipv4.ip_forward = 1')

  if (isNode(machine) && !machine.keep && cluster.network.plugin.kind !== 'routed') {
    lines.push(
      '# Apply the rules of Services to pods on a bridge, which other network plugins can use.',
      'net.bridge.bridge-nf-call-iptables = 1',
    )
    if (machine.ipv6Address) lines.push('net.bridge.bridge-nf-call-ip6tables = 1')
  }

  if (isNode(machine) && !machine.keep) {
    lines.push(
      '# Forget an unanswered connection soon. Otherwise, a new one from the same port goes to the same lost pod for two minutes.',
      'net.netfilter.nf_conntrack_tcp_timeout_syn_sent = 3',
    )
  }

  if (isNode(machine) && cluster.hosted) {
    lines.push(
      '# Every node has the endpoint address on its loopback interface, so no node may respond to ARP requests for it.',
      'net.ipv4.conf.all.arp_ignore = 3',
    )
  }

  if (nginxNeedsNonlocalBind(cluster, machine)) {
    lines.push(
      '# nginx listens on the virtual IP before this machine has it.',
      'net.ipv4.ip_nonlocal_bind = 1',
    )
    if (cluster.endpoint.ipv6Address) lines.push('net.ipv6.ip_nonlocal_bind = 1')
  }

  return `${lines.join('\n')}\n`
}
