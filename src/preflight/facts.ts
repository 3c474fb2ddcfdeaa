import { processorName } from '../base/processor.js'
import { discardError } from '../base/trace.js'
import { parseSpaces, type Space } from '../machine/free-space.js'
import { addressesOf } from '../observe/machine-facts.js'

/** The state of a host before the installation. */
export interface HostFacts {
  /**
   * The cluster that owns the host: digest of its certificate authority, and its name if quorate
   * created it.
   */
  owner?: { authority: string; name?: string }
  /** Architecture, with the names of Go: amd64, arm64. */
  processor: string
  kernel: string
  os: { id: string; version: string; name: string }
  packageManager: 'apt' | 'dnf' | 'none'
  /** The version of systemd. 0 = it is not installed. */
  systemd: number
  /** Programs that quorate needs before it can install packages. */
  lacks: string[]
  /** The number of subnets on the interfaces of a balancer that contain the virtual IP. */
  coveringRoutes: number
  /** Type of the container if the host is one. Undefined for other hosts. */
  container?: string
  /** ID of the current boot. */
  bootId: string
  cpus: number
  memoryBytes: number
  swapBytes: number
  /** Free space for /var/lib. `spaces` has the other directories. */
  diskFreeBytes: number
  spaces: Space[]
  /**
   * 99th percentile of the time to store a record of the etcd log. Undefined if it was not
   * measured.
   */
  diskLatencyMs?: number
  cgroupVersion: 1 | 2
  selinux: boolean
  /** vm.overcommit_memory. 2 = the kernel does not promise more memory than there is. */
  overcommit: number
  /**
   * Time of day when unattended-upgrades reboots the host, or `now` = immediately after an upgrade.
   * Undefined if it never does.
   */
  rebootsAt?: string
  addresses: Record<string, string[]>
  ipv6Addresses?: Record<string, string[]>
  /** Hardware address of another machine with the second virtual IP. */
  ipv6VirtualIpHolder?: string
  /** MTU of each interface. */
  mtu: Record<string, number>
  missingModules: string[]
  missingPrograms: string[]
  activeUnits: string[]
  /** Configuration files that were not written by quorate. */
  foreignConfigs: string[]
  listeners: { address: string; port: number; program: string }[]
  /** Programs that have a UDP port. */
  udpListeners?: HostFacts['listeners']
  /** What shows that the manager of the virtual IP serves the owner of the host. */
  otherUse?: string
  /** Firewall chains that may drop packets, and to which quorate can add rules. */
  filters: string[]
  /**
   * The version of nft, and its sets and maps with `type`, as TABLE/NAME. Undefined if it is not
   * installed.
   */
  nft?: { version: string; typedSets: string[] }
  /** Subnets that firewalld allows. Undefined if it is not running. */
  trusted?: string[]
  /** Paths of files that remain from another cluster. */
  leftovers: string[]
  /** Number of running containers in each containerd namespace. Docker uses `moby`. */
  containers: Record<string, number>
  /** Directories of the owner's containerd that are not the default. */
  containerdFolders: string[]
  /** Name of the package server if packages are missing and the name cannot be resolved. */
  unresolved?: string
  nameServers: { address: string; answers: boolean }[]
  /** Hardware address of another machine with the virtual IP. */
  virtualIpHolder?: string
  /** Range of the difference between the host's clock and the clock of this computer. */
  clock: { leastMs: number; mostMs: number }
}

const mtuOf = (json: string): Record<string, number> => {
  try {
    const links = JSON.parse(json) as { ifname?: string; mtu?: number }[]
    return Object.fromEntries(
      links.flatMap(({ ifname, mtu }) => (ifname && mtu ? [[ifname, mtu]] : [])),
    )
  } catch (error) {
    discardError(error)
    return {}
  }
}

/**
 * Parses an entry such as `10.0.0.1:22 sshd`, `[::]:80 nginx` or `127.0.0.53%lo:53
 * systemd-resolve`.
 */
const listenerOf = (text: string): HostFacts['listeners'] => {
  const [, address = '', port, program = ''] = /^(\S+):(\d+) ?(.*)$/.exec(text) ?? []
  return port === undefined
    ? []
    : [{ address: address.replace(/%.*$/, ''), port: Number(port), program }]
}

const countOf = (names: readonly string[]): Record<string, number> => {
  const count: Record<string, number> = {}
  for (const name of names) count[name] = (count[name] ?? 0) + 1
  return count
}

/**
 * Parses the output of guest/preflight/facts.sh. The script ran between `startedMs` and `endedMs`
 * on the clock of this computer.
 */
export const parseHostFacts = (text: string, startedMs: number, endedMs: number): HostFacts => {
  const lines = new Map<string, string[]>()
  for (const line of text.split('\n')) {
    const [, name = '', value = ''] = /^(\S+) ?(.*)$/.exec(line) ?? []
    lines.set(name, [...(lines.get(name) ?? []), value.trim()])
  }

  const all = (name: string): string[] => lines.get(name) ?? []
  const one = (name: string): string => all(name)[0] ?? ''
  const [id = '', version = '', ...name] = one('os').split(' ')
  const clocks = all('clock').map((value) => Number(value) / 1e6)
  const container = one('container')
  const authority = one('authority')
  const latency = one('latency')
  const holder = one('answers-at')
  const unresolved = one('unresolved')

  const rebootsAt = one('reboots')
  return {
    ...(authority ? { owner: { authority, ...(one('name') ? { name: one('name') } : {}) } } : {}),
    processor: processorName(one('processor')),
    kernel: one('kernel'),
    os: { id, version, name: name.join(' ') },
    packageManager: (['apt', 'dnf'] as const).find((name) => name === one('packages')) ?? 'none',
    systemd: Number(one('systemd')),
    lacks: all('lacks'),
    coveringRoutes: Number(one('covering-routes')),
    ...(container ? { container } : {}),
    bootId: one('boot'),
    cpus: Number(one('cpus')),
    memoryBytes: Number(one('memory')) * 1024,
    swapBytes: Number(one('swap')) * 1024,
    diskFreeBytes: Number(one('disk')),
    spaces: parseSpaces(text),
    ...(latency ? { diskLatencyMs: Number(latency) / 1000 } : {}),
    cgroupVersion: one('cgroup') === 'cgroup2fs' ? 2 : 1,
    selinux: one('selinux') === 'enforcing',
    overcommit: Number(one('overcommit')),
    ...(rebootsAt ? { rebootsAt } : {}),
    addresses: addressesOf(one('ip')),
    ipv6Addresses: addressesOf(one('ip6'), 'inet6'),
    ...(one('ipv6-holder') ? { ipv6VirtualIpHolder: one('ipv6-holder') } : {}),
    mtu: mtuOf(one('ip')),
    missingModules: all('no-module'),
    missingPrograms: all('no-program'),
    activeUnits: all('active'),
    foreignConfigs: all('config'),
    listeners: all('listens').flatMap(listenerOf),
    ...(lines.has('listens-udp') ? { udpListeners: all('listens-udp').flatMap(listenerOf) } : {}),
    ...(one('other-use') ? { otherUse: one('other-use') } : {}),
    filters: all('drops'),
    ...(one('nft') ? { nft: { version: one('nft'), typedSets: all('typed-set') } } : {}),
    ...(lines.has('trusts') ? { trusted: one('trusts').split(' ') } : {}),
    leftovers: all('there'),
    containerdFolders: all('containerd-folder'),
    containers: countOf(all('container-of')),
    nameServers: all('name-server').map((value) => {
      const [address = '', responses] = value.split(' ')
      return { address, answers: responses === 'yes' }
    }),
    ...(unresolved ? { unresolved } : {}),
    ...(holder ? { virtualIpHolder: holder } : {}),
    // The host read its clock between these two times.
    clock: { leastMs: (clocks.at(-1) ?? 0) - endedMs, mostMs: (clocks[0] ?? 0) - startedMs },
  }
}
