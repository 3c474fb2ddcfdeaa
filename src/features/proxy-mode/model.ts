import type { Cluster } from '../../model/cluster.js'
import { hasKubeProxy } from '../../model/node.js'

export const proxyModes = ['nftables', 'iptables', 'ipvs'] as const
export type ProxyMode = (typeof proxyModes)[number]

/** The mode in `spec.kubeProxy.config`. A mode that an adopted cluster keeps overrides it. */
export const getConfiguredProxyMode = ({ kubeProxy }: Cluster): ProxyMode =>
  proxyModes.find((mode) => mode === kubeProxy?.config?.mode) ?? 'nftables'

/** The effective kube-proxy mode. Undefined without kube-proxy. */
export const getKubeProxyMode = (cluster: Cluster): ProxyMode | undefined =>
  hasKubeProxy(cluster)
    ? (cluster.keep?.kubeProxy?.mode ?? getConfiguredProxyMode(cluster))
    : undefined

/** The ipvs mode needs iptables too. */
export const usesIptables = (cluster: Cluster): boolean =>
  (getKubeProxyMode(cluster) ?? 'nftables') !== 'nftables'

/**
 * Kernel modules for the ipvs mode, each with a path that exists if the module is loaded or built
 * in.
 */
export const proxyModules = (cluster: Cluster): Record<string, string> =>
  getKubeProxyMode(cluster) === 'ipvs' ? { ip_vs: '/proc/net/ip_vs' } : {}
