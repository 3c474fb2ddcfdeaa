import { fallBackTo } from '../base/trace.js'
import { ipv6Of } from '../features/dual-stack/model.js'
import { proxyModules } from '../features/proxy-mode/model.js'
import type { Fleet } from '../machine/fleet.js'
import { spaceScript } from '../machine/free-space.js'
import { guestScript } from '../machine/guest-script.js'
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
import { managerOn } from '../steps/packaged-programs.js'
import { entryConfigPaths, entryUnits } from '../steps/units.js'
import { type HostFacts, parseHostFacts } from './facts.js'
import { type Connection, connectionsOf } from './ports.js'
import type { Failure } from './rules/between.js'
import { diskNeeds } from './rules/resources.js'

/** Enough for a busy or distant host. */
const responseMs = 60_000

/**
 * Kernel modules that containerd, kube-proxy and the pod network require. The path exists if the
 * module is loaded or built in.
 */
const modulesFor = (cluster: Cluster, machine: MachineSpec): string[] => [
  'overlay:/sys/module/overlay',
  'nf_conntrack:/proc/sys/net/netfilter/nf_conntrack_max',
  ...(cluster.network.plugin.kind === 'routed' ? [] : ['br_netfilter:/proc/sys/net/bridge']),
  ...Object.entries(nodes(cluster).includes(machine) ? proxyModules(cluster) : {}).map((pair) =>
    pair.join(':'),
  ),
]

export interface LookOptions {
  /** Commands whose packages `apply` would install. */
  programs: readonly string[]
  /**
   * Whether the cluster has no running machine yet. Then no other machine may have its virtual IP.
   */
  isNew: boolean
  signal?: AbortSignal
}

export const lookAtHost = async (
  cluster: Cluster,
  spec: MachineSpec,
  machine: Machine,
  { programs, isNew, signal }: LookOptions,
): Promise<HostFacts> => {
  const script = packageScript('preflight/facts.sh', {
    modules: modulesFor(cluster, spec).join(' '),
    programs: programs.join(' '),
    units: entryUnits.join(' '),
    configs: entryConfigPaths.join(' '),
    disk: etcdMachines(cluster).includes(spec) ? etcdDataDir : '',
    address: isNew && hasVirtualIp(cluster) ? cluster.endpoint.address : '',
    virtual_ip: managerOn(cluster, spec) ? cluster.endpoint.address : '',
    latency: guestFile('preflight/latency.pl'),
    network: guestFile('preflight/network.pl'),
    firewall: guestFile('services/firewall.sh'),
  })

  const find = managerOn(cluster, spec)?.packages.otherUse?.find
  const otherUse = find ? `(\n${guestScript(find)})\n` : ''
  const [address, own] = [ipv6Of(cluster.endpoint), ipv6Of(spec)]
  const holder =
    isNew && address && own
      ? `(\n${guestScript('preflight/ipv6-holder.sh', { address, own })}) | sed '/^has$/d; s/^/ipv6-holder /' &\n`
      : ''
  const startedMs = Date.now()

  const { stdout } = await machine.sh(
    guestScript('observe/owner.sh') +
      spaceScript(Object.keys(diskNeeds)) +
      otherUse +
      holder +
      script,
    {
      timeoutMs: responseMs,
      ...(signal ? { signal } : {}),
    },
  )

  return parseHostFacts(stdout, startedMs, Date.now())
}

const program = (mode: string, words: readonly (string | number)[]): string =>
  `exec perl -e ${shellQuote(guestFile('preflight/connections.pl'))} ${mode} ${words.join(' ')}\n`

interface Listener {
  /** Resolves when it listens, or if it cannot listen. */
  ready: Promise<unknown>
  /** Resolves when it has stopped on the machine. */
  ended: Promise<unknown>
}

/** Listens on the ports until the signal aborts. */
const listen = (
  machine: Machine,
  ports: readonly Connection['port'][],
  signal: AbortSignal,
): Listener => {
  let onReady = (): void => {}
  const listens = new Promise<void>((done) => {
    onReady = done
  })
  const onLine = (line: string): void => (line === 'listening' ? onReady() : undefined)
  const ended = machine
    .sh(program('listen', ports), { timeoutMs: responseMs, signal, onLine })
    .catch(fallBackTo(undefined))

  return { ready: Promise.race([listens, ended]), ended }
}

const groupBy = <T>(items: readonly T[], key: (item: T) => string): Map<string, T[]> => {
  const groups = new Map<string, T[]>()
  for (const item of items) groups.set(key(item), [...(groups.get(key(item)) ?? []), item])
  return groups
}

/**
 * Tests the connections that the cluster will need to and from new hosts. New hosts listen on the
 * ports of the cluster; on other hosts, the programs of the cluster are already running. If a host
 * cannot run the test, it reports no failures.
 */
export const tryConnections = async (
  cluster: Cluster,
  fleet: Fleet,
  added: ReadonlyMap<string, HostFacts>,
  running: ReadonlySet<string>,
): Promise<Failure[]> => {
  const isThere = (name: string): boolean => added.has(name) || running.has(name)
  const desired = connectionsOf(cluster).filter(({ from, to, port }) => {
    // Programs that use these protocols do not answer the test, and would log its packets as
    // errors.
    if (port === 'vrrp') return added.has(from) && added.has(to)
    if (
      typeof port === 'string' &&
      (!added.has(to) ||
        added.get(to)?.udpListeners?.some((listener) => `${listener.port}/udp` === port))
    ) {
      return false
    }

    return isThere(from) && isThere(to) && (added.has(from) || added.has(to))
  })

  const stop = new AbortController()
  const targets = groupBy(
    desired.filter(({ to }) => added.has(to)),
    ({ to }) => to,
  )
  const listeners = [...targets].map(([to, some]) =>
    listen(fleet.machine(to), [...new Set(some.map((one) => one.port))], stop.signal),
  )

  try {
    await Promise.all(listeners.map((listener) => listener.ready))
    const addressOf = new Map(cluster.machines.map((machine) => [machine.name, machine.address]))
    const sources = groupBy(desired, ({ from }) => from)

    const failures = await Promise.all(
      [...sources].map(async ([from, some]) => {
        const byTarget = new Map(some.map((one) => [`${addressOf.get(one.to)}:${one.port}`, one]))
        const { stdout } = await fleet
          .machine(from)
          .sh(program('dial', [...byTarget.keys()]), { timeoutMs: responseMs, allowFailure: true })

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
    await Promise.all(listeners.map((listener) => listener.ended))
  }
}
