import type { Cluster, MachineSpec } from '../model/cluster.js'
import { proxyIn } from '../model/proxy.js'
import { proxyPlace } from '../render/endpoint.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'

/** Encrypts scheduled backups. */
export const agePath = '/usr/bin/age'

/** Exists while guest/install/packages.sh installs, and after an interruption. */
export const installingMark = '/var/lib/quorate/new-services'

/** Debian's paths of the programs that a load balancer can have. */
export const entryPrograms = [
  '/usr/sbin/haproxy',
  '/usr/sbin/nginx',
  ...managers.flatMap(({ packages }) => packages.programs),
]

/**
 * Files that managers of the virtual IP write. `quorate leave` deletes those that a host did not
 * have before.
 */
export const filesOfManagers = managers.flatMap(({ packages }) => packages.writes)

/** Undefined for a machine that cannot hold the virtual IP. */
export const managerOn = (cluster: Cluster, machine: MachineSpec): VirtualIpManager | undefined =>
  proxyPlace(cluster, machine) === 'virtual-ip' ? getVipManager(cluster) : undefined

/**
 * Programs that the file requires on this machine and that are not installed: those of its load
 * balancer, and those for scheduled backups.
 */
export const missingPrograms = (
  cluster: Cluster,
  machine: MachineSpec,
  files: Readonly<Record<string, string>>,
): string[] =>
  [
    ...(proxyPlace(cluster, machine) ? [`/usr/sbin/${proxyIn(cluster)}`] : []),
    ...(managerOn(cluster, machine)?.packages.programs ?? []),
    ...(cluster.backup !== undefined && machine.roles.includes('control-plane') ? [agePath] : []),
  ].filter((path) => files[path] === undefined)
