// The systemd units that quorate manages, and what restarting each one interrupts (`entry` is the
// API endpoint). `managers` are the virtual IP managers, keepalived and Pacemaker. `facts.written`
// lists the load balancer configuration files that carry quorate's mark.

import { fastFailoverUnit } from '../features/fast-failover/model.js'
import { metricsUnits } from '../features/metrics/render/services.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { InterruptedService } from '../model/plan.js'
import { getProxyKind } from '../model/proxy.js'
import { apiGateUnit } from '../render/api-health-gate.js'
import { apiSocket } from '../render/api-socket.js'
import { balancerWatchUnits } from '../render/balancer-watches.js'
import { getProxyBinding } from '../render/endpoint.js'
import { etcdChecksUnit } from '../render/etcd-checks.js'
import { haproxyConfigPath, interimProxyUnit } from '../render/haproxy.js'
import { nginxConfigPath } from '../render/nginx.js'
import { networkUnit, watchUnit } from '../render/routes.js'
import { shutdownWatchUnit } from '../render/shutdown-watch.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'

/** Load balancer units with their configuration files. */
export const balancerConfigByUnit: Readonly<Record<string, string>> = {
  'haproxy.service': haproxyConfigPath,
  'nginx.service': nginxConfigPath,
  ...Object.fromEntries(managers.flatMap(({ files }) => Object.entries(files.configs))),
}

export const allBalancerUnits = Object.keys(balancerConfigByUnit)
export const balancerConfigPaths = Object.values(balancerConfigByUnit)

/** Whether this unit runs with a configuration from quorate. Otherwise it belongs to the user. */
export const runsForCluster = (
  unit: string,
  { units, written }: Pick<MachineFacts, 'units' | 'written'>,
): boolean => units[unit] === 'active' && written.includes(balancerConfigByUnit[unit] ?? '')

/** Units whose state determines whether a step is done. */
export const managedUnits = [
  ...allBalancerUnits,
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
  fastFailoverUnit,
]

/**
 * A machine's load balancer units in start order: the proxy must listen before its first health
 * check.
 */
export const listBalancerUnits = (cluster: Cluster, machine: MachineSpec): string[] => {
  if (!getProxyBinding(cluster, machine)) return []
  return [`${getProxyKind(cluster)}.service`, ...(getVipManager(cluster)?.units ?? [])]
}

/** States of units that were just started, in the format of the machine facts. */
export const toActiveUnitStates = (units: readonly string[]): Record<string, string> =>
  Object.fromEntries(units.map((unit) => [unit, 'active']))

/**
 * Load balancer units that still run for this cluster, although the machine no longer needs them.
 */
export const listLeftoverUnits = (
  cluster: Cluster,
  machine: MachineSpec,
  facts: Pick<MachineFacts, 'units' | 'written'>,
): string[] => {
  const desiredUnits = listBalancerUnits(cluster, machine)
  return allBalancerUnits.filter(
    (unit) => !desiredUnits.includes(unit) && runsForCluster(unit, facts),
  )
}

/**
 * Units that their packages start on installation. That they run means nothing, so
 * `Packages.otherUse` decides whether the user depends on them.
 */
const possiblyIdleUnits = managers.flatMap(({ packages, units }) =>
  packages.otherUse ? units : [],
)

/**
 * Units that this cluster needs, but that the user already runs for another purpose. Their
 * configuration must not be replaced. A unit without a configuration file does not count.
 */
export const listOccupiedUnits = (
  cluster: Cluster,
  machine: MachineSpec,
  facts: Pick<MachineFacts, 'files' | 'units' | 'written'>,
): string[] =>
  listBalancerUnits(cluster, machine).filter(
    (unit) =>
      !possiblyIdleUnits.includes(unit) &&
      facts.units[unit] === 'active' &&
      facts.files[balancerConfigByUnit[unit] ?? ''] !== undefined &&
      !runsForCluster(unit, facts),
  )

export type UnitAction = 'restart' | 'reload'

/** One action for each unit whose files changed. A restart includes a reload. */
export const getUnitActions = (
  changedFiles: readonly Pick<ManagedFile, 'unit' | 'action'>[],
): Map<string, UnitAction> => {
  const actions = new Map<string, UnitAction>()
  for (const { unit, action = 'restart' } of changedFiles) {
    if (unit && actions.get(unit) !== 'restart') actions.set(unit, action)
  }

  return actions
}

/** Whether clients reach the API through this unit. */
export const isBalancerUnit = (unit: string): boolean =>
  allBalancerUnits.includes(unit) || unit === apiSocket

/** The services that a machine provides to users. */
export const listProvidedServices = ({
  roles,
}: Pick<MachineSpec, 'roles'>): InterruptedService[] => {
  const services: InterruptedService[] = []
  if (roles.includes('balancer')) services.push('entry')
  if (roles.includes('etcd')) services.push('etcd')
  if (roles.includes('control-plane')) services.push('api-server')
  if (roles.includes('worker')) services.push('pods')

  return services
}

/**
 * The services that a restart of the unit briefly interrupts. Containers keep running while the
 * kubelet and containerd restart.
 */
export const listRestartInterruptions = (unit: string): InterruptedService[] => {
  if (unit === 'etcd.service') return ['etcd']
  return isBalancerUnit(unit) ? ['entry'] : []
}

/**
 * Services that are interrupted when a unit starts with another version of its binary. Includes
 * kubelet and containerd, so that a version that fails does not affect all nodes at once.
 */
export const listUpgradeInterruptions = (unit: string): InterruptedService[] =>
  unit === 'kubelet.service' || unit === 'containerd.service'
    ? ['kubelet']
    : listRestartInterruptions(unit)
