// Faults on nodes. They must not interrupt the API (`predicted: 'nothing'`). `expects.also` limits
// the outages of other probes in the same way. `FaultSpec` (../fault.ts) documents the fields.

import { compareVersions } from '../../../base/version.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Condition } from '../../../model/condition.js'
import { hasCoredns, hasKubeProxy } from '../../../model/node.js'
import { withWorkers } from '../conditions.js'
import { losesComponent } from '../failure-domains.js'
import type { FaultSpec } from '../fault.js'
import { targetProcesses } from '../target-process.js'
import { defineProcessFault } from './process-fault.js'

const withCoredns: Condition = { isMet: hasCoredns, unmetReason: 'CoreDNS is not enabled' }

const withKubeProxy: Condition = {
  isMet: (cluster) => withWorkers.isMet(cluster) && hasKubeProxy(cluster),
  unmetReason: 'the cluster has no workers, or kube-proxy is not enabled',
}

/** True for a cluster that quorate only observes, or took over with parts left as they were. */
const hasUserInstalledNodes = ({ observed, machines }: Cluster): boolean =>
  Boolean(observed) || machines.some(({ keep }) => keep)

const describeContainerdRisk = (cluster: Cluster): string | undefined =>
  hasUserInstalledNodes(cluster)
    ? 'with some systemd units, all containers on the node stop with containerd'
    : undefined

/**
 * Before 1.35, a starting kubelet marks running containers as not ready. Kubelets that the user
 * installed can be older than the cluster.
 */
const describeKubeletRestartRisk = (cluster: Cluster): string | undefined => {
  const mayHaveOldKubelet =
    hasUserInstalledNodes(cluster) || compareVersions(cluster.kubernetesVersion, 'v1.35.0') < 0

  return mayHaveOldKubelet
    ? 'pods can leave their Services until their next readiness probe'
    : undefined
}

/** Faults that kill or stop a node component or CoreDNS. */
export const nodeFaults: readonly FaultSpec[] = [
  defineProcessFault({
    id: 'kubelet-stop',
    riskOnHosts: describeKubeletRestartRisk,
    title: 'kubelet of a worker stopped',
    description: 'Its node becomes NotReady, but its pods keep serving.',
    victim: 'worker',
    program: targetProcesses.kubelet,
    script: 'stop-unit',
    lost: losesComponent('kubelet'),
    predicted: 'nothing',
    expects: { also: { 'pod to Service to pod': 'nothing', DNS: 'nothing' } },
    requires: withWorkers,
  }),
  defineProcessFault({
    id: 'containerd-kill',
    riskOnHosts: describeContainerdRisk,
    title: 'containerd of a worker killed',
    description: 'Containers keep running, because their shims do.',
    victim: 'worker',
    program: targetProcesses.containerd,
    script: 'kill-process',
    lost: losesComponent('containerd'),
    predicted: 'nothing',
    expects: { also: { 'pod to Service to pod': 'nothing', DNS: 'nothing' } },
    requires: withWorkers,
  }),
  defineProcessFault({
    id: 'containerd-stop',
    riskOnHosts: describeContainerdRisk,
    title: 'containerd of a worker stopped',
    description: 'No container can start on that node. Running containers continue.',
    victim: 'worker',
    program: targetProcesses.containerd,
    script: 'stop-unit',
    lost: losesComponent('containerd'),
    predicted: 'nothing',
    expects: { also: { 'pod to Service to pod': 'nothing', DNS: 'nothing' } },
    requires: withWorkers,
  }),
  defineProcessFault({
    id: 'kube-proxy-kill',
    title: 'kube-proxy of a worker killed',
    description:
      'The rules for Services stay in the kernel, and the new process has to take them over.',
    victim: 'worker',
    program: targetProcesses.kubeProxy,
    script: 'kill-process',
    lost: losesComponent('kube-proxy'),
    predicted: 'nothing',
    expects: { also: { 'pod to Service to pod': 'nothing', DNS: 'nothing' } },
    requires: withKubeProxy,
  }),
  defineProcessFault({
    id: 'coredns-one-kill',
    title: 'One CoreDNS pod killed',
    description: 'The other pods respond. Resolvers repeat lost queries.',
    victim: 'one machine with CoreDNS',
    program: targetProcesses.coreDns,
    script: 'kill-process',
    lost: losesComponent('CoreDNS'),
    predicted: 'nothing',
    expects: { also: { DNS: 'dns-pod-lost' } },
    requires: withCoredns,
  }),
  defineProcessFault({
    id: 'coredns-all-kill',
    title: 'All CoreDNS pods killed',
    description:
      'Names do not resolve until the kubelet has restarted the pods. Connections by address continue.',
    victim: 'every machine with CoreDNS',
    program: targetProcesses.coreDns,
    script: 'kill-process',
    lost: () => [],
    predicted: 'nothing',
    expects: { also: { 'pod to Service to pod': 'nothing', DNS: 'unbounded' } },
    requires: withCoredns,
    riskOnHosts: 'applications cannot resolve any name meanwhile',
    holdMs: 12_000,
  }),
]
