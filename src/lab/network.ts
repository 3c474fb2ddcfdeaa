// Creates and removes a lab's isolated network: a network namespace with one bridge.

import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { getPrefixLength, subnetsOverlap } from '../base/ipv4.js'
import { fallBackTo } from '../base/trace.js'
import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import { runLocked } from './locks.js'
import { killNamespaceProcesses, readNamespaceId } from './namespace-processes.js'
import type { LabPaths } from './paths.js'
import { getLabGateway } from './subnet.js'

/**
 * The file that records that a namespace belongs to this lab. It contains the name while the
 * namespace is being created, then also its inode number and the boot id of the computer.
 */
const getMarkerPath = (paths: LabPaths): string => join(paths.dir, 'namespace')
const getNamespacePath = (paths: LabPaths): string => `/run/netns/${paths.namespace}`

const identifyNamespace = async (paths: LabPaths): Promise<string | undefined> => {
  const namespaceId = await readNamespaceId(getNamespacePath(paths))
  if (!namespaceId) return undefined

  const bootId = await readFile('/proc/sys/kernel/random/boot_id', 'utf8')
  return `${paths.namespace} ${namespaceId} ${bootId.trim()}`
}

/**
 * `incomplete` = this lab started to create the namespace. `foreign` = something else owns its
 * name.
 */
type Ownership = 'absent' | 'incomplete' | 'ours' | 'foreign'

const readOwnership = async (paths: LabPaths): Promise<Ownership> => {
  if (!existsSync(getNamespacePath(paths))) return 'absent'

  const marker = (await readFile(getMarkerPath(paths), 'utf8').catch(fallBackTo(''))).trim()
  if (marker === paths.namespace) return 'incomplete'
  return marker !== '' && marker === (await identifyNamespace(paths)) ? 'ours' : 'foreign'
}

const writeMarker = async (paths: LabPaths, text: string): Promise<void> => {
  await replaceFile(getMarkerPath(paths), `${text}\n`, { durable: false })
}

/**
 * Creates a network namespace with one bridge. It has no link to the computer's own network and no
 * route to the outside, so addresses of the lab cannot conflict with others.
 *
 * The bridge has the last address of the subnet, which is the machines' default gateway and name
 * server. It also accepts packets to every outside address (a local default route). Nothing listens
 * there, so connections are rejected at once; a timeout would cost kubeadm 10 s and keepalived 6 s.
 * It does not respond to ping, otherwise all addresses would appear to exist.
 *
 * Packets between machines skip the namespace's firewall, which has no rules but would cost 5 % of
 * the CPU time of an idle cluster. Throws the problems of `requireFreeNetwork`.
 */
export const ensureLabNetwork = async (paths: LabPaths, subnet: string): Promise<void> => {
  if (await hasNetwork(paths)) return

  await requireFreeNetwork(paths, subnet)
  const ns = paths.namespace
  await mkdir(paths.dir, { recursive: true, mode: 0o700 })
  await writeMarker(paths, ns)

  const script = `set -e
nsenter --net=/run/netns/${ns} true 2>/dev/null || { ip netns delete ${ns} 2>/dev/null || true; ip netns add ${ns}; }
ip -n ${ns} link set lo up
ip -n ${ns} link show ${paths.bridge} >/dev/null 2>&1 || ip -n ${ns} link add ${paths.bridge} type bridge
ip -n ${ns} addr replace ${getLabGateway(subnet)}/${getPrefixLength(subnet)} dev ${paths.bridge}
ip -n ${ns} link set ${paths.bridge} up
ip -n ${ns} route replace local default dev lo
nsenter --net=/run/netns/${ns} sysctl -eqw net.ipv4.ip_forward=0 net.ipv4.icmp_echo_ignore_all=1 net.ipv4.icmp_ratelimit=0 \\
  net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0 net.bridge.bridge-nf-call-arptables=0
`

  await runLocked(paths, 'network', script)
  await writeMarker(paths, (await identifyNamespace(paths)) ?? ns)
}

/** Whether the network of this lab exists, so that machines of a hosted cluster can join it. */
export const hasNetwork = async (paths: LabPaths): Promise<boolean> =>
  (await readOwnership(paths)) === 'ours'

/**
 * Throws network-namespace-taken if a namespace with this name belongs to something else,
 * lab-subnet-in-use if the computer itself has an address in the subnet. Nothing is wrong if the
 * lab already has its network.
 */
export const requireFreeNetwork = async (paths: LabPaths, subnet: string): Promise<void> => {
  const state = await readOwnership(paths)
  if (state === 'foreign') {
    throw problemError('network-namespace-taken', { namespace: paths.namespace })
  }
  if (state !== 'ours') rejectLocalSubnet(subnet)
}

/**
 * Rejects a subnet that overlaps a local interface. The lab itself would work, because its network
 * is isolated. But its addresses would reach other machines when typed on this computer, and the
 * cluster file would hide that real machines have the same addresses.
 */
const rejectLocalSubnet = (subnet: string): void => {
  for (const [name, addresses] of Object.entries(networkInterfaces())) {
    for (const address of addresses ?? []) {
      if (address.family === 'IPv4' && address.cidr && subnetsOverlap(subnet, address.cidr)) {
        throw problemError('lab-subnet-in-use', { subnet, interface: name, own: address.cidr })
      }
    }
  }
}

/**
 * Kills the processes in the lab's namespace and removes it, including the remains of an
 * interrupted `ensureLabNetwork`.
 */
export const removeNetwork = async (paths: LabPaths): Promise<void> => {
  const state = await readOwnership(paths)
  if (state === 'absent' || state === 'foreign') return

  const namespaceId = await readNamespaceId(getNamespacePath(paths))
  if (namespaceId) await killNamespaceProcesses(namespaceId)
  await runProcess(['ip', 'netns', 'delete', paths.namespace], {
    timeoutMs: 10_000,
    allowFailure: true,
  })

  // Processes that were entering the namespace during the first search have arrived by now, and no
  // others can enter.
  if (namespaceId) await killNamespaceProcesses(namespaceId)
}

export const buildNsenterPrefix = (paths: LabPaths): readonly string[] => [
  'nsenter',
  `--net=${getNamespacePath(paths)}`,
  '--',
]
