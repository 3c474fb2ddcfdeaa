import { defaultCluster } from '../../../src/config/init.js'
import { type Cluster, nodes } from '../../../src/model/cluster.js'

const plain = defaultCluster()
export const keep = { kubelet: '/usr/bin/kubelet', cgroupDriver: 'cgroupfs' } as const

/** The cluster after `quorate upgrade`. */
export const released: Cluster = {
  ...plain,
  name: 'prod',
  network: { ...plain.network, plugin: { kind: 'none' } },
}

/** The cluster as `quorate adopt` describes it. */
export const adopted: Cluster = {
  ...released,
  keep: {
    kubeProxy: { mode: 'iptables', image: `registry.k8s.io/kube-proxy:${plain.kubernetesVersion}` },
  },
  machines: plain.machines.map((machine) =>
    nodes(plain).includes(machine) ? { ...machine, keep } : machine,
  ),
}
