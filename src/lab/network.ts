import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { prefixLength, subnetsOverlap } from '../base/ipv4.js'
import { fallBackTo } from '../base/trace.js'
import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import { runLocked } from './locked.js'
import { endProcessesIn, namespaceAt } from './namespace-processes.js'
import type { LabPaths } from './paths.js'
import { gatewayOf } from './subnet.js'

/**
 * The file that proves that a namespace belongs to this lab. It contains the name while the
 * namespace is being created, then also its inode number and the boot id of the computer.
 */
const markOf = (paths: LabPaths): string => join(paths.dir, 'namespace')
const pathOf = (paths: LabPaths): string => `/run/netns/${paths.namespace}`

const numbered = async (paths: LabPaths): Promise<string | undefined> => {
  const number = await namespaceAt(pathOf(paths))
  return (
    number &&
    `${paths.namespace} ${number} ${(await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()}`
  )
}

type Owned = 'absent' | 'half' | 'ours' | 'foreign'

const ownership = async (paths: LabPaths): Promise<Owned> => {
  if (!existsSync(pathOf(paths))) return 'absent'
  const mark = (await readFile(markOf(paths), 'utf8').catch(fallBackTo(''))).trim()
  if (mark === paths.namespace) return 'half'
  return mark !== '' && mark === (await numbered(paths)) ? 'ours' : 'foreign'
}

const writeMark = async (paths: LabPaths, text: string): Promise<void> => {
  await replaceFile(markOf(paths), `${text}\n`, { durable: false })
}

/**
 * Creates a network namespace with one bridge. It has no link to the computer's own network and no
 * route to the outside, so addresses of the lab cannot conflict with others. The bridge has the
 * last address of the subnet, which is the machines' default gateway and name server. It also
 * accepts packets to every outside address (a local default route). Nothing listens there, so
 * connections are rejected at once; a timeout would cost kubeadm 10 s and keepalived 6 s. It does
 * not respond to ping, otherwise all addresses would appear to exist. Packets between machines skip
 * the firewall here. It has no rules, but costs 5 % of the CPU time of a cluster at rest. Throws
 * the problems of `requireFreeNetwork`.
 */
export const makeNetwork = async (paths: LabPaths, subnet: string): Promise<void> => {
  if (await hasNetwork(paths)) return

  await requireFreeNetwork(paths, subnet)
  const ns = paths.namespace
  await mkdir(paths.dir, { recursive: true, mode: 0o700 })
  await writeMark(paths, ns)

  const script = `set -e
nsenter --net=/run/netns/${ns} true 2>/dev/null || { ip netns delete ${ns} 2>/dev/null || true; ip netns add ${ns}; }
ip -n ${ns} link set lo up
ip -n ${ns} link show ${paths.bridge} >/dev/null 2>&1 || ip -n ${ns} link add ${paths.bridge} type bridge
ip -n ${ns} addr replace ${gatewayOf(subnet)}/${prefixLength(subnet)} dev ${paths.bridge}
ip -n ${ns} link set ${paths.bridge} up
ip -n ${ns} route replace local default dev lo
nsenter --net=/run/netns/${ns} sysctl -eqw net.ipv4.ip_forward=0 net.ipv4.icmp_echo_ignore_all=1 net.ipv4.icmp_ratelimit=0 \\
  net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0 net.bridge.bridge-nf-call-arptables=0
`

  await runLocked(paths, 'network', script)
  await writeMark(paths, (await numbered(paths)) ?? ns)
}

/** Whether the network of this lab exists, so that machines of a hosted cluster can join it. */
export const hasNetwork = async (paths: LabPaths): Promise<boolean> =>
  (await ownership(paths)) === 'ours'

/**
 * Throws network-namespace-taken if a namespace with this name belongs to something else,
 * lab-subnet-in-use if the computer itself has an address in the subnet. Nothing is wrong if the
 * lab already has its network.
 */
export const requireFreeNetwork = async (paths: LabPaths, subnet: string): Promise<void> => {
  const owned = await ownership(paths)
  if (owned === 'foreign') {
    throw problemError('network-namespace-taken', { namespace: paths.namespace })
  }
  if (owned !== 'ours') refuseOwnSubnet(subnet)
}

/**
 * The lab itself would work, because its network is isolated. But its addresses would reach other
 * machines when typed on this computer, and the file would hide that real machines have the same
 * addresses.
 */
const refuseOwnSubnet = (subnet: string): void => {
  for (const [name, addresses] of Object.entries(networkInterfaces())) {
    for (const own of addresses ?? []) {
      if (own.family === 'IPv4' && own.cidr && subnetsOverlap(subnet, own.cidr)) {
        throw problemError('lab-subnet-in-use', { subnet, interface: name, own: own.cidr })
      }
    }
  }
}

/**
 * Ends the processes in the lab's namespace and removes it, including the remains of an interrupted
 * `makeNetwork`.
 */
export const removeNetwork = async (paths: LabPaths): Promise<void> => {
  const owned = await ownership(paths)
  if (owned === 'absent' || owned === 'foreign') return

  const number = await namespaceAt(pathOf(paths))
  if (number) await endProcessesIn(number)
  await runProcess(['ip', 'netns', 'delete', paths.namespace], {
    timeoutMs: 10_000,
    allowFailure: true,
  })

  // Processes that were entering the namespace during the first search have arrived by now, and no
  // others can enter.
  if (number) await endProcessesIn(number)
}

export const inNamespace = (paths: LabPaths): readonly string[] => [
  'nsenter',
  `--net=${pathOf(paths)}`,
  '--',
]
