// The ports that a machine's firewall opens besides the standard ones in routes.ts.

import { listScrapeJobs, metricsPorts } from '../features/metrics/model.js'
import { vxlanPort } from '../features/pod-network/model.js'
import { hasVxlanDevice } from '../features/pod-network/render.js'
import { balancers, type Cluster, type MachineSpec } from '../model/cluster.js'
import { guestFile } from '../package.js'
import { listUdpPorts } from '../virtual-ip/connections.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { reachPort, watchesReach } from './balancer-watches.js'
import { omitSections } from './script-sections.js'

type Ports = NonNullable<Cluster['firewall']>['ports']

export const listUserFirewallPorts = ({ firewall }: Cluster, machine: MachineSpec): Ports =>
  (firewall?.ports ?? []).filter(
    ({ roles }) => roles?.some((role) => machine.roles.includes(role)) ?? true,
  )

/**
 * The user's ports, those of metrics and VXLAN, and those among balancers. Like all machines, a new
 * balancer is a permitted source before it starts.
 */
const listExtraPorts = (cluster: Cluster, machine: MachineSpec): Ports => {
  const isBalancer = balancers(cluster).some(({ name }) => name === machine.name)
  const vipManagerPorts = isBalancer ? listUdpPorts(getVipManager(cluster)?.traffic) : []
  const udpPorts = [...vipManagerPorts, ...(hasVxlanDevice(cluster, machine) ? [vxlanPort] : [])]
  const from = cluster.machines.map(({ address }) => address).join(',')
  const metricsRules = listScrapeJobs(cluster, machine).flatMap((job) =>
    job === 'apiserver' ? [] : [{ port: metricsPorts[job] }],
  )
  const reachRules = watchesReach(cluster, machine) ? [{ port: reachPort, from: [from] }] : []

  return [
    ...listUserFirewallPorts(cluster, machine),
    ...metricsRules,
    ...reachRules,
    ...udpPorts.map((port) => ({ port, protocol: 'udp' as const, from: [from] })),
  ]
}

/** MORE_PORTS of guest/services/firewall.sh, quoted for systemd and the shell. */
export const renderExtraPortsVariable = (
  cluster: Cluster,
  machine: MachineSpec,
): Record<string, string> => {
  const entries = listExtraPorts(cluster, machine).flatMap(
    ({ port, protocol = 'tcp', from = ['cluster'] }) => {
      // iptables reads a leading zero as octal, and nftables rejects a range of one port.
      const ports = [...new Set(String(port).split('-').map(Number))].join('-')
      return from.map((source) => `${protocol}:${ports}:${source}`)
    },
  )

  return entries.length > 0 ? { MORE_PORTS: `"${[...new Set(entries)].join(' ')}"` } : {}
}

/**
 * The firewall script. Only machines with extra ports get its MORE_PORTS sections, because a
 * changed script would restart the network service on all other machines.
 */
export const firewallScript = (cluster: Cluster, machine: MachineSpec): string => {
  const script = guestFile('services/firewall.sh')
  return listExtraPorts(cluster, machine).length > 0 ? script : omitSections(script, 'MORE_PORTS')
}
