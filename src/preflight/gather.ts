// Collects the input of the preflight rules: each new host's facts, and the results of connection
// tests between the hosts.

import { groupBy } from '../base/group-by.js'
import { fallBackTo } from '../base/trace.js'
import { getIpv6Address } from '../features/dual-stack/model.js'
import { hasVxlanDevice } from '../features/pod-network/render.js'
import { proxyModules } from '../features/proxy-mode/model.js'
import type { Fleet } from '../machine/fleet.js'
import { renderFreeSpaceScript } from '../machine/free-space.js'
import { guestScript } from '../machine/guest-script.js'
import { listCommands, prerequisiteGroups } from '../machine/host-commands.js'
import type { Machine } from '../machine/machine.js'
import { packageScript } from '../machine/package-script.js'
import { shellQuote } from '../machine/process.js'
import {
  type Cluster,
  etcdMachines,
  hasVirtualIp,
  type MachineSpec,
  nodes,
} from '../model/cluster.js'
import { guestFile } from '../package.js'
import { etcdDataDir } from '../render/etcd.js'
import { findMachineVipManager } from '../steps/packaged-binaries.js'
import { allBalancerUnits, balancerConfigPaths } from '../steps/units.js'
import { type HostFacts, parseHostFacts } from './facts.js'
import { type Connection, listRequiredConnections } from './ports.js'
import type { FailedConnection } from './rules/cross-host.js'
import { diskNeeds } from './rules/resources.js'

/** Enough for a busy or distant host. */
const scriptTimeoutMs = 60_000

/**
 * Kernel modules that containerd, kube-proxy and the pod network require. Each entry is
 * MODULE:PATH, where the path exists if the module is loaded or built in.
 */
const listRequiredModules = (cluster: Cluster, machine: MachineSpec): string[] => [
  'overlay:/sys/module/overlay',
  'nf_conntrack:/proc/sys/net/netfilter/nf_conntrack_max',
  ...(cluster.network.plugin.kind === 'routed' ? [] : ['br_netfilter:/proc/sys/net/bridge']),
  ...(hasVxlanDevice(cluster, machine) ? ['vxlan:/sys/module/vxlan'] : []),
  ...Object.entries(nodes(cluster).includes(machine) ? proxyModules(cluster) : {}).map((pair) =>
    pair.join(':'),
  ),
]

export interface GatherFactsOptions {
  /** Commands whose packages `apply` would install. */
  programs: readonly string[]
  /**
   * Whether the cluster has no running machine yet. Then no other machine may have its virtual IP.
   */
  isNew: boolean
  signal?: AbortSignal
}

/** Gathers the facts that the preflight rules evaluate, in one round trip to the host. */
export const gatherPreflightFacts = async (
  cluster: Cluster,
  spec: MachineSpec,
  machine: Machine,
  { programs, isNew, signal }: GatherFactsOptions,
): Promise<HostFacts> => {
  const script = packageScript('preflight/facts.sh', {
    modules: listRequiredModules(cluster, spec).join(' '),
    prerequisites: listCommands(prerequisiteGroups).join(' '),
    programs: programs.join(' '),
    units: allBalancerUnits.join(' '),
    configs: balancerConfigPaths.join(' '),
    disk: etcdMachines(cluster).includes(spec) ? etcdDataDir : '',
    address: isNew && hasVirtualIp(cluster) ? cluster.endpoint.address : '',
    virtual_ip: findMachineVipManager(cluster, spec) ? cluster.endpoint.address : '',
    latency: guestFile('preflight/latency.pl'),
    network: guestFile('preflight/network.pl'),
    firewall: guestFile('services/firewall.sh'),
  })

  // Detects whether the user already runs keepalived or Pacemaker for another purpose.
  const otherUsePath = findMachineVipManager(cluster, spec)?.packages.otherUse?.find
  const otherUseScript = otherUsePath ? `(\n${guestScript(otherUsePath)})\n` : ''

  // Detects another machine that already has the IPv6 virtual IP.
  const address = getIpv6Address(cluster.endpoint)
  const machineAddress = getIpv6Address(spec)
  const holderScript =
    isNew && address && machineAddress
      ? `(\n${guestScript('preflight/ipv6-holder.sh', { address, own: machineAddress })}) | sed '/^has$/d; s/^/ipv6-holder /' &\n`
      : ''
  const startedMs = Date.now()

  const { stdout } = await machine.sh(
    guestScript('observe/owner.sh') +
      renderFreeSpaceScript(Object.keys(diskNeeds)) +
      otherUseScript +
      holderScript +
      script,
    {
      timeoutMs: scriptTimeoutMs,
      ...(signal ? { signal } : {}),
    },
  )

  return parseHostFacts(stdout, startedMs, Date.now())
}

const buildTestCommand = (mode: string, args: readonly (string | number)[]): string =>
  `exec perl -e ${shellQuote(guestFile('preflight/connections.pl'))} ${mode} ${args.join(' ')}\n`

interface Listener {
  /** Resolves when it listens, or if it cannot listen. */
  ready: Promise<unknown>
  /** Resolves when it has stopped on the machine. */
  exited: Promise<unknown>
}

/** Listens on the ports until the signal aborts. */
const listen = (
  machine: Machine,
  ports: readonly Connection['port'][],
  signal: AbortSignal,
): Listener => {
  let onReady = (): void => {}
  const listening = new Promise<void>((done) => {
    onReady = done
  })
  const onLine = (line: string): void => (line === 'listening' ? onReady() : undefined)
  const exited = machine
    .sh(buildTestCommand('listen', ports), { timeoutMs: scriptTimeoutMs, signal, onLine })
    .catch(fallBackTo(undefined))

  return { ready: Promise.race([listening, exited]), exited }
}

/**
 * Tests the connections that the cluster will need to and from new hosts. New hosts listen on the
 * ports of the cluster; on other hosts, the cluster's components are already running. If a host
 * cannot run the test, it reports no failures.
 */
export const testHostConnections = async (
  cluster: Cluster,
  fleet: Fleet,
  newHosts: ReadonlyMap<string, HostFacts>,
  runningHosts: ReadonlySet<string>,
): Promise<FailedConnection[]> => {
  const isAvailable = (name: string): boolean => newHosts.has(name) || runningHosts.has(name)
  const testableConnections = listRequiredConnections(cluster).filter(({ from, to, port }) => {
    // Daemons that use VRRP or UDP do not respond to the test, and would log its packets as
    // errors. So these protocols are tested only where no such daemon runs yet.
    if (port === 'vrrp') return newHosts.has(from) && newHosts.has(to)
    if (
      typeof port === 'string' &&
      (!newHosts.has(to) ||
        newHosts.get(to)?.udpListeners?.some((listener) => `${listener.port}/udp` === port))
    ) {
      return false
    }

    return isAvailable(from) && isAvailable(to) && (newHosts.has(from) || newHosts.has(to))
  })

  const stop = new AbortController()
  const targets = groupBy(
    testableConnections.filter(({ to }) => newHosts.has(to)),
    ({ to }) => to,
  )
  const listeners = [...targets].map(([to, connections]) =>
    listen(
      fleet.machine(to),
      [...new Set(connections.map((connection) => connection.port))],
      stop.signal,
    ),
  )

  try {
    await Promise.all(listeners.map((listener) => listener.ready))
    const addressByName = new Map(
      cluster.machines.map((machine) => [machine.name, machine.address]),
    )
    const sources = groupBy(testableConnections, ({ from }) => from)

    const failures = await Promise.all(
      [...sources].map(async ([from, connections]) => {
        const byTarget = new Map(
          connections.map((connection) => [
            `${addressByName.get(connection.to)}:${connection.port}`,
            connection,
          ]),
        )
        const { stdout } = await fleet
          .machine(from)
          .sh(buildTestCommand('dial', [...byTarget.keys()]), {
            timeoutMs: scriptTimeoutMs,
            allowFailure: true,
          })

        return stdout.split('\n').flatMap((line) => {
          const [target = '', reason = ''] = line.split(' ')
          const connection = byTarget.get(target)
          return connection ? [{ ...connection, reason }] : []
        })
      }),
    )

    return failures.flat()
  } finally {
    stop.abort(new Error('the test of connections is over'))
    await Promise.all(listeners.map((listener) => listener.exited))
  }
}
