import type { Cluster, MachineSpec, Role } from '../../src/model/cluster.js'

export const machine = (
  name: string,
  lastOctet: number,
  zone: string,
  roles: Role[],
): MachineSpec => ({
  name,
  address: `10.99.0.${lastOctet}`,
  zone,
  roles,
})

/** The cluster of `quorate init`, as a literal, because tests must not depend on the defaults. */
export const demo: Cluster = {
  name: 'demo',
  kubernetesVersion: 'v1.36.3',
  endpoint: { address: '10.99.0.10', port: 6443 },
  balancer: 'haproxy-keepalived',
  timing: 'fast',
  network: {
    podSubnet: '10.244.0.0/16',
    serviceSubnet: '10.96.0.0/16',
    machineSubnet: '10.99.0.0/24',
    dnsDomain: 'cluster.local',
    plugin: { kind: 'routed' },
  },
  virtualRouterId: 51,
  etcd: {},
  dns: { replicas: 2 },
  machines: [
    machine('lb-1', 11, 'a', ['balancer']),
    machine('lb-2', 12, 'b', ['balancer']),
    machine('cp-1', 21, 'a', ['control-plane', 'etcd']),
    machine('cp-2', 22, 'b', ['control-plane', 'etcd']),
    machine('cp-3', 23, 'c', ['control-plane', 'etcd']),
    machine('w-1', 31, 'a', ['worker']),
    machine('w-2', 32, 'b', ['worker']),
  ],
}
