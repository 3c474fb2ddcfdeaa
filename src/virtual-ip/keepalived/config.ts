// Renders keepalived.conf: a unicast VRRP instance for each virtual IP, tracking the local proxy.

import { toWholeSeconds } from '../../base/duration.js'
import { getIpv6Address } from '../../features/dual-stack/model.js'
import {
  type BalancedApiAddress,
  balancers,
  type Cluster,
  listApiEndpoints,
  type MachineSpec,
} from '../../model/cluster.js'
import { libexec } from '../../model/managed-file.js'
import type { Timing } from '../../model/timing.js'
import { proxyHealthCheck, proxyHealthParameters } from '../proxy-check.js'
import { announceAgainMs } from './outages.js'

export const keepalivedConfigPath = '/etc/keepalived/keepalived.conf'
export const vrrpStateScript = `${libexec}/vrrp-state`

/**
 * The first balancer has the highest priority, and the others decrease by 20. 255 is reserved for
 * the owner of the address, and the distance prevents two standbys from taking over at the same
 * time.
 */
export const getVrrpPriority = (cluster: Cluster, machine: MachineSpec): number => {
  const index = balancers(cluster).findIndex((balancer) => balancer.name === machine.name)
  return Math.max(1, 250 - 20 * index)
}

/**
 * Time without adverts after which a standby takes over: three adverts and a skew (RFC 9568, 6.1).
 * Milliseconds.
 */
export const masterDownMs = (timing: Timing, priority: number): number =>
  3 * timing.vrrpAdvertMs + ((256 - priority) / 256) * timing.vrrpAdvertMs

/** Seconds with as many decimals as needed: 0.1, 1. */
const formatSeconds = (ms: number): string => String(ms / 1000)

/** Addresses of the other balancers. */
const listPeers = (cluster: Cluster, machine: MachineSpec): string[] =>
  balancers(cluster)
    .filter((balancer) => balancer.name !== machine.name)
    .map((balancer) => balancer.address)

/** Addresses that exchange messages with this machine. Without them, keepalived uses multicast. */
const peerLines = (sourceAddress: string, peers: readonly string[]): string[] =>
  peers.length === 0
    ? []
    : [
        `  unicast_src_ip ${sourceAddress}`,
        '  unicast_peer {',
        ...peers.map((address) => `    ${address}`),
        '  }',
      ]

/**
 * Adds the load balancers of `cluster` to the peers in a keepalived.conf that quorate wrote
 * earlier. Everything else stays.
 */
export const withPeers = (config: string, cluster: Cluster, machine: MachineSpec): string => {
  const desired = listPeers(cluster, machine)
  const peerBlockPattern =
    /(\n {2}advert_int .*)(?:\n {2}unicast_src_ip .*\n {2}unicast_peer \{((?:\n {4}.*)*)\n {2}\})?/g

  return config.replace(peerBlockPattern, (_, advertLine: string, existingPeers = '') => {
    const otherPeers = existingPeers
      .split(/\s+/)
      .filter((address: string) => address !== '' && !desired.includes(address))
    return [advertLine, ...peerLines(machine.address, [...desired, ...otherPeers])].join('\n')
  })
}

/**
 * A /32 belongs to no subnet, so the kernel never uses the virtual IP as the source of a new
 * connection. etcd peers would reject that source, and the connection would break when the address
 * moves.
 */
const virtualAddress = ({ address }: BalancedApiAddress): string => `${address}/32`

/**
 * keepalived runs a check at most once a second. For shorter intervals, the check makes several
 * attempts in each run and counts the failures itself, so keepalived's own counters are 1.
 */
const checkBlock = (cluster: Cluster, timing: Timing): string[] => {
  const check = timing.vrrpCheck
  const isSubSecond = check.intervalMs < 1000
  return [
    '# Checks only the proxy on this machine, not the API servers: a slow API must not move the address.',
    'vrrp_script proxy {',
    `  script "${proxyHealthCheck} ${proxyHealthParameters(cluster, timing).join(' ')}"`,
    `  interval ${toWholeSeconds(check.intervalMs)}`,
    // A run that waits for the proxy's restart may take longer than the interval; the next run is
    // skipped then.
    `  timeout ${toWholeSeconds(Math.max(1000, check.intervalMs) + check.restartMs)}`,
    '  # With weight 0, a failure leads to the state FAULT. With nopreempt, a lower priority would not move the address.',
    '  weight 0',
    `  fall ${isSubSecond ? 1 : check.fall}`,
    `  rise ${isSubSecond ? 1 : check.rise}`,
    '}',
  ]
}

/**
 * Adverts for IPv4 cannot list an IPv6 address. keepalived still moves and announces it with the
 * instance of the endpoint.
 */
const ipv6Lines = ({ endpoint }: Cluster, iface: string, vip: BalancedApiAddress): string[] =>
  endpoint.ipv6Address && vip.address === endpoint.address
    ? ['  virtual_ipaddress_excluded {', `    ${getIpv6Address(endpoint)}/128 dev ${iface}`, '  }']
    : []

/**
 * Renders the VRRP instance of one address. Balancers reject adverts whose addresses differ from
 * their own, so with a shared instance, every balancer would take all addresses during a rolling
 * change. The instance name contains the address, because a reload that changes an instance's
 * address removes the previous one for seconds.
 */
const instanceBlock = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  iface: string,
  vip: BalancedApiAddress,
): string[] => {
  return [
    `vrrp_instance api-${vip.address} {`,
    '  # The holder keeps the address, so a machine that recovers does not move it a second time.',
    '  state BACKUP',
    '  nopreempt',
    `  interface ${iface}`,
    `  virtual_router_id ${vip.virtualRouterId}`,
    `  priority ${getVrrpPriority(cluster, machine)}`,
    '  version 3',
    `  advert_int ${formatSeconds(timing.vrrpAdvertMs)}`,
    ...peerLines(machine.address, listPeers(cluster, machine)),
    '  virtual_ipaddress {',
    `    ${virtualAddress(vip)} dev ${iface}`,
    '  }',
    ...ipv6Lines(cluster, iface, vip),
    '  track_script {',
    '    proxy',
    '  }',
    '  garp_master_delay 1',
    `  notify "${vrrpStateScript}"`,
    '}',
  ]
}

/** The interface of the virtual IP in a keepalived.conf that quorate has rendered. */
export const parseVrrpInterface = (config: string): string =>
  /^ {2}interface (\S+)$/m.exec(config)?.[1] ?? ''

/**
 * keepalived.conf of one balancer. `iface` is the interface whose subnet contains the virtual IP.
 */
export const renderKeepalived = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  iface: string,
): string => {
  const globals = [
    'global_defs {',
    `  router_id ${machine.name}`,
    '  enable_script_security',
    '  script_user root',
    '  # Announce the address every second, for neighbours that missed an announcement or received one from another machine with the same address.',
    `  vrrp_garp_master_refresh ${toWholeSeconds(announceAgainMs)}`,
    '  vrrp_garp_lower_prio_repeat 1',
    '  vrrp_higher_prio_send_advert true',
    '  # A late advertisement looks like a failure. keepalived uses real-time priority only if it detects delays, and starts without it.',
    '  vrrp_priority -20',
    '  max_auto_priority 50',
    '  vrrp_no_swap',
    '}',
  ]

  const endpoints = listApiEndpoints(cluster)
  const distinctEndpoints = endpoints.filter(
    ({ address }, i) => endpoints.findIndex((other) => other.address === address) === i,
  )
  const instances = distinctEndpoints.map((vip) =>
    instanceBlock(cluster, machine, timing, iface, vip),
  )
  const blocks = [globals, checkBlock(cluster, timing), ...instances]

  return `# Written by quorate; changes here are overwritten.\n${blocks.map((lines) => lines.join('\n')).join('\n\n')}\n`
}
