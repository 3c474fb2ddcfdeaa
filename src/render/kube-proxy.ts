import { mergeDeeply } from '../base/merge.js'
import { ownedKubeProxyFields, withoutOwned } from '../config/owned-fields.js'
import { podSubnets } from '../features/dual-stack/model.js'
import { getKubeProxyMode } from '../features/proxy-mode/model.js'
import type { Cluster } from '../model/cluster.js'

/**
 * KubeProxyConfiguration in nftables mode. The path of the kubeconfig is that of kubeadm's
 * DaemonSet.
 */
export const kubeProxyConfiguration = (cluster: Cluster): object => ({
  apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
  kind: 'KubeProxyConfiguration',
  mode: 'nftables',
  clusterCIDR: podSubnets(cluster).join(),
  clientConnection: { kubeconfig: '/var/lib/kube-proxy/kubeconfig.conf' },
  // Removed endpoints are out of use sooner. nftables rules are updated in place and not written
  // again.
  nftables: { minSyncPeriod: '200ms', syncPeriod: '30s' },
  // 0 = do not change the size of the table, because it belongs to the kernel, which lab machines
  // share. On hosts, sysctl.ts sets it. The timeouts belong to each machine and keep kube-proxy's
  // defaults.
  conntrack: { maxPerCore: 0, min: 0 },
})

/**
 * The kube-proxy configuration with the user's settings. These stay out of the kubeadm
 * configuration: kubeadm does not store them, and a change there would reach every control plane.
 */
export const desiredKubeProxyConfiguration = (cluster: Cluster): object =>
  mergeDeeply(
    kubeProxyConfiguration(cluster),
    // Otherwise, every node would answer ARP requests for the addresses of MetalLB.
    getKubeProxyMode(cluster) === 'ipvs' && cluster.loadBalancer
      ? { ipvs: { strictARP: true } }
      : {},
    withoutOwned(cluster.kubeProxy?.config, ownedKubeProxyFields, 'field'),
    { mode: getKubeProxyMode(cluster) ?? 'nftables' },
  )
