import { toGoArch } from '../base/architecture.js'
import { discardError } from '../base/trace.js'
import { type DiskSpace, parseDiskSpaces } from '../machine/free-space.js'
import { parseIpAddresses } from '../observe/machine-facts.js'

/** The state of a host before the installation. */
export interface HostFacts {
  /**
   * The cluster that owns the host: digest of its CA, and its name if quorate
   * created it.
   */
  owner?: { authority: string; name?: string }
  /** CPU architecture, as Go names it: amd64, arm64. */
  processor: string
  kernel: string
  os: { id: string; version: string; name: string }
  packageManager: 'apt' | 'dnf' | 'none'
  /** The version of systemd. 0 = it is not installed. */
  systemd: number
  /** Missing tools that quorate needs before it can install packages. */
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
  spaces: DiskSpace[]
  /**
   * 99th percentile of the time to store a record of the etcd log. Undefined if it was not
   * measured.
   */
  diskLatencyMs?: number
  cgroupVersion: 1 | 2
  selinux: boolean
  /** Set if AppArmor is on, and kernel.apparmor_restrict_unprivileged_unconfined is 1. */
  stacksAppArmorProfiles?: boolean
  /** vm.overcommit_memory. 2 = the kernel does not promise more memory than there is. */
  overcommit: number
  /**
   * Time of day when unattended-upgrades reboots the host, or `now` = immediately after an upgrade.
   * Undefined if it never does.
   */
  rebootsAt?: string
  addresses: Record<string, string[]>
  ipv6Addresses?: Record<string, string[]>
  /** MAC address of another machine that has the IPv6 virtual IP. */
  ipv6VirtualIpHolder?: string
  /** MTU of each interface. */
  mtu: Record<string, number>
  /** Required kernel modules that are not available. */
  missingModules: string[]
  missingPrograms: string[]
  activeUnits: string[]
  /** Configuration files that were not written by quorate. */
  foreignConfigs: string[]
  listeners: { address: string; port: number; program: string }[]
  /** Processes that listen on a UDP port. */
  udpListeners?: HostFacts['listeners']
  /**
   * Evidence that the user already runs the virtual IP manager (keepalived or Pacemaker) for
   * another purpose.
   */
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
  /** Non-default directories that the user's containerd is configured with. */
  containerdFolders: string[]
  /** Name of the package server if packages are missing and the name cannot be resolved. */
  unresolved?: string
  nameServers: { address: string; answers: boolean }[]
  /** Hardware address of another machine with the virtual IP. */
  virtualIpHolder?: string
  /** Range of the difference between the host's clock and the clock of this computer. */
  clock: { leastMs: number; mostMs: number }
}

const parseMtus = (json: string): Record<string, number> => {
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
const parseListener = (text: string): HostFacts['listeners'] => {
  const [, address = '', port, program = ''] = /^(\S+):(\d+) ?(.*)$/.exec(text) ?? []
  return port === undefined
    ? []
    : [{ address: address.replace(/%.*$/, ''), port: Number(port), program }]
}

const countByName = (names: readonly string[]): Record<string, number> => {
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

  const getValues = (name: string): string[] => lines.get(name) ?? []
  const getValue = (name: string): string => getValues(name)[0] ?? ''
  const [id = '', version = '', ...name] = getValue('os').split(' ')
  const clocks = getValues('clock').map((value) => Number(value) / 1e6)
  const container = getValue('container')
  const caDigest = getValue('authority')
  const latency = getValue('latency')
  const holder = getValue('answers-at')
  const unresolved = getValue('unresolved')

  const rebootsAt = getValue('reboots')
  return {
    ...(caDigest
      ? { owner: { authority: caDigest, ...(getValue('name') ? { name: getValue('name') } : {}) } }
      : {}),
    processor: toGoArch(getValue('processor')),
    kernel: getValue('kernel'),
    os: { id, version, name: name.join(' ') },
    packageManager:
      (['apt', 'dnf'] as const).find((name) => name === getValue('packages')) ?? 'none',
    systemd: Number(getValue('systemd')),
    lacks: getValues('lacks'),
    coveringRoutes: Number(getValue('covering-routes')),
    ...(container ? { container } : {}),
    bootId: getValue('boot'),
    cpus: Number(getValue('cpus')),
    memoryBytes: Number(getValue('memory')) * 1024,
    swapBytes: Number(getValue('swap')) * 1024,
    diskFreeBytes: Number(getValue('disk')),
    spaces: parseDiskSpaces(text),
    ...(latency ? { diskLatencyMs: Number(latency) / 1000 } : {}),
    cgroupVersion: getValue('cgroup') === 'cgroup2fs' ? 2 : 1,
    selinux: getValue('selinux') === 'enforcing',
    ...(getValue('apparmor') === 'stacks' ? { stacksAppArmorProfiles: true } : {}),
    overcommit: Number(getValue('overcommit')),
    ...(rebootsAt ? { rebootsAt } : {}),
    addresses: parseIpAddresses(getValue('ip')),
    ipv6Addresses: parseIpAddresses(getValue('ip6'), 'inet6'),
    ...(getValue('ipv6-holder') ? { ipv6VirtualIpHolder: getValue('ipv6-holder') } : {}),
    mtu: parseMtus(getValue('ip')),
    missingModules: getValues('no-module'),
    missingPrograms: getValues('no-program'),
    activeUnits: getValues('active'),
    foreignConfigs: getValues('config'),
    listeners: getValues('listens').flatMap(parseListener),
    ...(lines.has('listens-udp')
      ? { udpListeners: getValues('listens-udp').flatMap(parseListener) }
      : {}),
    ...(getValue('other-use') ? { otherUse: getValue('other-use') } : {}),
    filters: getValues('drops'),
    ...(getValue('nft')
      ? { nft: { version: getValue('nft'), typedSets: getValues('typed-set') } }
      : {}),
    ...(lines.has('trusts') ? { trusted: getValue('trusts').split(' ') } : {}),
    leftovers: getValues('there'),
    containerdFolders: getValues('containerd-folder'),
    containers: countByName(getValues('container-of')),
    nameServers: getValues('name-server').map((value) => {
      const [address = '', responds] = value.split(' ')
      return { address, answers: responds === 'yes' }
    }),
    ...(unresolved ? { unresolved } : {}),
    ...(holder ? { virtualIpHolder: holder } : {}),
    // The host read its clock between these two times.
    clock: { leastMs: (clocks.at(-1) ?? 0) - endedMs, mostMs: (clocks[0] ?? 0) - startedMs },
  }
}
