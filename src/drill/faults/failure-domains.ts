import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../model/node.js'
import { getProxyKind } from '../../model/proxy.js'
import { getVipManager } from '../../virtual-ip/managers.js'
import type { Domain } from '../report/drill-report.js'

/** Components whose loss is drilled separately from whole machines. */
export type Component =
  | 'etcd member'
  | 'API server'
  | 'controller-manager'
  | 'scheduler'
  | 'haproxy'
  | 'nginx'
  | 'kubelet'
  | 'containerd'
  | 'kube-proxy'
  | 'CoreDNS'

/** The proxy in front of the API servers. Undefined if quorate does not manage it. */
export const getManagedProxy = (cluster: Cluster): 'haproxy' | 'nginx' | undefined =>
  cluster.balancer === 'external' ? undefined : getProxyKind(cluster)

/** The components of this cluster that quorate manages. */
export const listDrillComponents = (cluster: Cluster): string[] => {
  if (cluster.observed?.apiOnly) return []

  const components: string[] = []
  if (!cluster.etcd.external) components.push('etcd member')
  components.push('API server', 'controller-manager', 'scheduler')

  const manager = getVipManager(cluster)
  if (manager) {
    const managerComponents = new Set(manager.faults.processes.map((fault) => fault.component))
    components.push(getProxyKind(cluster), ...managerComponents)
  }

  components.push('kubelet', 'containerd')
  if (hasKubeProxy(cluster)) components.push('kube-proxy')
  if (hasCoredns(cluster)) components.push('CoreDNS')

  return components
}

// The functions below are values for `FaultSpec.lost`: the failure domains that a fault takes down.

export const losesNothing = (): Domain[] => []

export const losesComponent =
  (name: Component): (() => Domain[]) =>
  () => [{ kind: 'component', name }]

export const losesProxy = (_: readonly MachineSpec[], cluster: Cluster): Domain[] => [
  { kind: 'component', name: getManagedProxy(cluster) ?? 'haproxy' },
]

export const losesMachines = (victims: readonly MachineSpec[]): Domain[] =>
  victims.map(({ name }) => ({ kind: 'machine', name }))

/** The victims, and every zone in which all machines are victims. */
export const losesZones = (victims: readonly MachineSpec[], cluster: Cluster): Domain[] => {
  const zones = [...new Set(victims.flatMap((victim) => (victim.zone ? [victim.zone] : [])))]

  const isLost = (zone: string): boolean =>
    cluster.machines.every(
      (machine) => machine.zone !== zone || victims.some((victim) => victim.name === machine.name),
    )

  return [
    ...zones.filter(isLost).map((name): Domain => ({ kind: 'zone', name })),
    ...losesMachines(victims),
  ]
}
