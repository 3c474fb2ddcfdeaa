import type { Cluster, MachineSpec } from '../model/cluster.js'
import { getProxyKind } from '../model/proxy.js'
import { getProxyBinding } from '../render/endpoint.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'

/** Exists while guest/install/packages.sh installs, and after an interruption. */
export const installingMarkerPath = '/var/lib/quorate/new-services'

/** The Debian paths of all binaries that a load balancer can use. */
export const balancerBinaryPaths = [
  '/usr/sbin/haproxy',
  '/usr/sbin/nginx',
  ...managers.flatMap(({ packages }) => packages.binaries),
]

/**
 * Files that virtual IP managers write. `quorate leave` deletes those that a host did not
 * have before.
 */
export const vipManagerFilePaths = managers.flatMap(({ packages }) => packages.writes)

/** The virtual IP manager that a machine runs. Undefined if it cannot hold the virtual IP. */
export const findMachineVipManager = (
  cluster: Cluster,
  machine: MachineSpec,
): VirtualIpManager | undefined =>
  getProxyBinding(cluster, machine) === 'virtual-ip' ? getVipManager(cluster) : undefined

/**
 * The binaries from Debian packages that a machine needs for its load balancer, and that are
 * not installed.
 */
export const listMissingPackagedBinaries = (
  cluster: Cluster,
  machine: MachineSpec,
  files: Readonly<Record<string, string>>,
): string[] => {
  const requiredPaths: string[] = []
  if (getProxyBinding(cluster, machine)) requiredPaths.push(`/usr/sbin/${getProxyKind(cluster)}`)

  const manager = findMachineVipManager(cluster, machine)
  if (manager) requiredPaths.push(...manager.packages.binaries)

  return requiredPaths.filter((path) => files[path] === undefined)
}
