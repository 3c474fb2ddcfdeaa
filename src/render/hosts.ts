import type { Cluster } from '../model/cluster.js'

export const hostsBlockPath = '/etc/quorate/hosts'

/**
 * Names of all machines, for /etc/hosts, so that the cluster does not depend on a name server:
 * without these lines, kubeadm waits 10 s per run and keepalived 6 s at each start.
 * guest/services/network.sh finds the block by its first and last line.
 */
export const renderHostsBlock = (cluster: Cluster): string =>
  `${[
    `# quorate begin ${cluster.name}`,
    ...cluster.machines.map((machine) => `${machine.address} ${machine.name}`),
    `# quorate end ${cluster.name}`,
  ].join('\n')}\n`
