// The setting clusterDNS of the kubelets, with which pods get another name server than the DNS
// Service, such as a cache on their node.

import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'

const getSetting = ({ kubelet }: Cluster | MachineSpec): unknown =>
  kubelet?.extraArgs?.['cluster-dns'] ?? kubelet?.config?.clusterDNS

/** The values in the cluster file, each with the name of its cluster or machine. */
export const listClusterDnsSettings = (cluster: Cluster): [string, unknown][] =>
  [cluster, ...nodes(cluster)]
    .filter((spec) => getSetting(spec) !== undefined)
    .map((spec) => [spec.name, getSetting(spec)])

export const setsClusterDns = (cluster: Cluster): boolean =>
  listClusterDnsSettings(cluster).length > 0

/** Whether the cluster file says that pods have a name server. Otherwise there may be none. */
export const hasKnownDns = (cluster: Cluster): boolean =>
  hasCoredns(cluster) || setsClusterDns(cluster)

const withoutSetting = <Spec extends Cluster | MachineSpec>(spec: Spec): Spec => {
  if (getSetting(spec) === undefined) return spec

  const { clusterDNS: _field, ...config } = spec.kubelet?.config ?? {}
  const { 'cluster-dns': _flag, ...extraArgs } = spec.kubelet?.extraArgs ?? {}
  return { ...spec, kubelet: { ...spec.kubelet, config, extraArgs } }
}

export const withoutClusterDns = (cluster: Cluster): Cluster => ({
  ...withoutSetting(cluster),
  machines: cluster.machines.map(withoutSetting),
})
