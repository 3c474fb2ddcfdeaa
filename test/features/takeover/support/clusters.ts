import { defaultCluster } from '../../../../src/config/init.js'
import { type Cluster, nodes } from '../../../../src/model/cluster.js'

const baseCluster = defaultCluster()
export const keep = { kubelet: '/usr/bin/kubelet', cgroupDriver: 'cgroupfs' } as const

/** The cluster after `quorate upgrade`. */
export const released: Cluster = {
  ...baseCluster,
  name: 'prod',
  network: { ...baseCluster.network, plugin: { kind: 'none' } },
}

/** The cluster as `quorate adopt` describes it. */
export const adopted: Cluster = {
  ...released,
  keep: {
    kubeProxy: {
      mode: 'iptables',
      image: `registry.k8s.io/kube-proxy:${baseCluster.kubernetesVersion}`,
    },
  },
  machines: baseCluster.machines.map((machine) =>
    nodes(baseCluster).includes(machine) ? { ...machine, keep } : machine,
  ),
}
