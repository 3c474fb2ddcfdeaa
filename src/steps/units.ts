import { metricsUnits } from '../features/metrics/render/services.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { proxyIn } from '../model/proxy.js'
import { apiGateUnit } from '../render/api-health-gate.js'
import { apiSocket } from '../render/api-socket.js'
import { balancerWatchUnits } from '../render/balancer-watches.js'
import { proxyPlace } from '../render/endpoint.js'
import { etcdChecksUnit } from '../render/etcd-checks.js'
import { haproxyConfigPath, interimProxyUnit } from '../render/haproxy.js'
import { nginxConfigPath } from '../render/nginx.js'
import { networkUnit, watchUnit } from '../render/routes.js'
import { shutdownWatchUnit } from '../render/shutdown-watch.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'

/** Load balancer units with their configuration files. */
export const entryConfigs: Readonly<Record<string, string>> = {
  'haproxy.service': haproxyConfigPath,
  'nginx.service': nginxConfigPath,
  ...Object.fromEntries(managers.flatMap(({ files }) => Object.entries(files.configs))),
}

export const entryUnits = Object.keys(entryConfigs)
export const entryConfigPaths = Object.values(entryConfigs)

/**
 * Whether this unit runs with a configuration from quorate. Otherwise it belongs to the owner of
 * the host.
 */
export const runsForCluster = (
  unit: string,
  { units, written }: Pick<MachineFacts, 'units' | 'written'>,
): boolean => units[unit] === 'active' && written.includes(entryConfigs[unit] ?? '')

/** Units whose state determines whether a step is done. */
export const managedUnits = [
  ...entryUnits,
  ...managers.flatMap(({ files }) => files.helpers),
  'etcd.service',
  'containerd.service',
  'kubelet.service',
  networkUnit,
  watchUnit,
  ...balancerWatchUnits,
  shutdownWatchUnit,
  apiSocket,
  interimProxyUnit,
  apiGateUnit,
  etcdChecksUnit,
  ...metricsUnits,
]

/**
 * Load balancer units of one machine, in the order of their start: the proxy must listen before its
 * first check.
 */
export const entryUnitsOf = (cluster: Cluster, machine: MachineSpec): string[] => {
  if (!proxyPlace(cluster, machine)) return []
  return [`${proxyIn(cluster)}.service`, ...(getVipManager(cluster)?.units ?? [])]
}

/** States of units that were just started, in the format of the machine facts. */
export const activeUnits = (units: readonly string[]): Record<string, string> =>
  Object.fromEntries(units.map((unit) => [unit, 'active']))

/** Running units of a previous balancer of this cluster. */
export const leftoverUnits = (
  cluster: Cluster,
  machine: MachineSpec,
  facts: Pick<MachineFacts, 'units' | 'written'>,
): string[] => {
  const desired = entryUnitsOf(cluster, machine)
  return entryUnits.filter((unit) => !desired.includes(unit) && runsForCluster(unit, facts))
}

/**
 * Their packages start them without a purpose, so `Packages.otherUse` decides whether they serve
 * the owner.
 */
const mayRunIdle = managers.flatMap(({ packages, units }) => (packages.otherUse ? units : []))

/**
 * Units that this cluster needs but that already serve the owner of the host. Their configuration
 * must not be replaced. A missing one can be written.
 */
export const occupiedUnits = (
  cluster: Cluster,
  machine: MachineSpec,
  facts: Pick<MachineFacts, 'files' | 'units' | 'written'>,
): string[] =>
  entryUnitsOf(cluster, machine).filter(
    (unit) =>
      !mayRunIdle.includes(unit) &&
      facts.units[unit] === 'active' &&
      facts.files[entryConfigs[unit] ?? ''] !== undefined &&
      !runsForCluster(unit, facts),
  )

export type UnitAction = 'restart' | 'reload'

/** One action for each unit whose files changed. A restart includes a reload. */
export const unitActions = (
  changed: readonly Pick<ManagedFile, 'unit' | 'action'>[],
): Map<string, UnitAction> => {
  const actions = new Map<string, UnitAction>()
  for (const { unit, action = 'restart' } of changed) {
    if (unit && actions.get(unit) !== 'restart') actions.set(unit, action)
  }

  return actions
}

/** Whether clients reach the API through this unit. */
export const isOfEntry = (unit: string): boolean => entryUnits.includes(unit) || unit === apiSocket

/** Everything that a machine provides to users. */
export const providedBy = ({ roles }: Pick<MachineSpec, 'roles'>): Interrupted[] => [
  ...(roles.includes('balancer') ? (['entry'] as const) : []),
  ...(roles.includes('etcd') ? (['etcd'] as const) : []),
  ...(roles.includes('control-plane') ? (['api-server'] as const) : []),
  ...(roles.includes('worker') ? (['pods'] as const) : []),
]

/**
 * API functions that a restart of the unit interrupts for a moment. Containers continue while
 * kubelet and containerd restart.
 */
export const interruptedBy = (unit: string): Interrupted[] => {
  if (unit === 'etcd.service') return ['etcd']
  return isOfEntry(unit) ? ['entry'] : []
}

/**
 * Services that are interrupted when a unit starts with another version of its program. Includes
 * kubelet and containerd, so that a version that fails does not affect all nodes at once.
 */
export const interruptedByProgram = (unit: string): Interrupted[] =>
  unit === 'kubelet.service' || unit === 'containerd.service' ? ['kubelet'] : interruptedBy(unit)
