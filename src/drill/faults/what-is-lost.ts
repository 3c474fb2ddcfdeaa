import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../model/node.js'
import { proxyIn } from '../../model/proxy.js'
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
export const proxyOf = (cluster: Cluster): 'haproxy' | 'nginx' | undefined =>
  cluster.balancer === 'external' ? undefined : proxyIn(cluster)

/** The components of this cluster that quorate manages. */
export const componentsOf = (cluster: Cluster): string[] => {
  const manager = getVipManager(cluster)
  return [
    ...(cluster.etcd.external ? [] : (['etcd member'] as const)),
    'API server',
    'controller-manager',
    'scheduler',
    ...(manager
      ? [proxyIn(cluster), ...new Set(manager.faults.programs.map((program) => program.component))]
      : []),
    'kubelet',
    'containerd',
    ...(hasKubeProxy(cluster) ? (['kube-proxy'] as const) : []),
    ...(hasCoredns(cluster) ? (['CoreDNS'] as const) : []),
  ]
}

export const nothing = (): Domain[] => []

export const component =
  (name: Component): (() => Domain[]) =>
  () => [{ kind: 'component', name }]

export const proxyComponent = (_: readonly MachineSpec[], cluster: Cluster): Domain[] => [
  { kind: 'component', name: proxyOf(cluster) ?? 'haproxy' },
]

export const wholeMachines = (victims: readonly MachineSpec[]): Domain[] =>
  victims.map(({ name }) => ({ kind: 'machine', name }))

/** Zones whose machines are all affected. */
export const wholeZones = (victims: readonly MachineSpec[], cluster: Cluster): Domain[] => {
  const zones = [...new Set(victims.flatMap((victim) => (victim.zone ? [victim.zone] : [])))]

  const lost = (zone: string): boolean =>
    cluster.machines.every(
      (machine) => machine.zone !== zone || victims.some((v) => v.name === machine.name),
    )

  return [
    ...zones.filter(lost).map((name): Domain => ({ kind: 'zone', name })),
    ...wholeMachines(victims),
  ]
}
