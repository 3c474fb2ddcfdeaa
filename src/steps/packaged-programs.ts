import type { Cluster, MachineSpec } from '../model/cluster.js'
import { proxyIn } from '../model/proxy.js'
import { proxyPlace } from '../render/endpoint.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'

/** The `age` binary, which encrypts scheduled backups. */
export const agePath = '/usr/bin/age'

/** Exists while guest/install/packages.sh installs, and after an interruption. */
export const installingMark = '/var/lib/quorate/new-services'

/** The Debian paths of all binaries that a load balancer can use. */
export const entryPrograms = [
  '/usr/sbin/haproxy',
  '/usr/sbin/nginx',
  ...managers.flatMap(({ packages }) => packages.binaries),
]

/**
 * Files that virtual IP managers write. `quorate leave` deletes those that a host did not
 * have before.
 */
export const filesOfManagers = managers.flatMap(({ packages }) => packages.writes)

/** The virtual IP manager that a machine runs. Undefined if it cannot hold the virtual IP. */
export const managerOn = (cluster: Cluster, machine: MachineSpec): VirtualIpManager | undefined =>
  proxyPlace(cluster, machine) === 'virtual-ip' ? getVipManager(cluster) : undefined

/**
 * The binaries from Debian packages that a machine needs for its load balancer and for scheduled
 * backups, and that are not installed.
 */
export const missingPrograms = (
  cluster: Cluster,
  machine: MachineSpec,
  files: Readonly<Record<string, string>>,
): string[] => {
  const requiredPaths: string[] = []
  if (proxyPlace(cluster, machine)) requiredPaths.push(`/usr/sbin/${proxyIn(cluster)}`)

  const manager = managerOn(cluster, machine)
  if (manager) requiredPaths.push(...manager.packages.binaries)

  const takesBackups = cluster.backup !== undefined && machine.roles.includes('control-plane')
  if (takesBackups) requiredPaths.push(agePath)

  return requiredPaths.filter((path) => files[path] === undefined)
}
