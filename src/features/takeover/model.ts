// After quorate takes over a kubeadm cluster, the `keep` fields of the cluster file list what stays
// as it was installed. A machine is "kept" while it has `keep`, and "released" when it loses it.

import { parseCidr, rangesOverlap } from '../../base/ipv4.js'
import { type Cluster, isSameMachine, type MachineSpec } from '../../model/cluster.js'
import { hasKubeProxy } from '../../model/node.js'

/** The machines that still run the containerd and the kubelet that they had before the takeover. */
export const keptMachines = ({ machines }: Cluster): MachineSpec[] =>
  machines.filter(({ keep }) => keep !== undefined)

/**
 * Whether every kubelet has a serving certificate of the cluster's CA. Otherwise, `logs` and `exec`
 * would fail the verification.
 */
export const verifiesKubelets = (cluster: Cluster): boolean =>
  !cluster.keep?.unverifiedKubelets && keptMachines(cluster).length === 0

/**
 * Whether kube-proxy must stay in its old mode, because the Service and machine subnets overlap. In
 * nftables mode it drops every packet to an unused Service address, so the machines could not reach
 * each other.
 */
export const needsKeptProxy = (cluster: Cluster): boolean => {
  const services = parseCidr(cluster.network.serviceSubnet)
  const machines = parseCidr(cluster.network.machineSubnet)

  return (
    hasKubeProxy(cluster) &&
    services !== undefined &&
    machines !== undefined &&
    rangesOverlap(services, machines)
  )
}

/** Whether the cluster has `keep` settings that `quorate upgrade` clears. */
export const keepsComponents = (cluster: Cluster): boolean =>
  !verifiesKubelets(cluster) || (cluster.keep?.kubeProxy !== undefined && !needsKeptProxy(cluster))

/** The machines that get quorate's containerd and kubelet in a change. */
export const releasedMachines = (running: Cluster, desired: Cluster): MachineSpec[] =>
  desired.machines.filter(
    (machine) =>
      !machine.keep && keptMachines(running).some((candidate) => isSameMachine(candidate, machine)),
  )
