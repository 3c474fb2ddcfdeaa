// Preconditions of faults. If a cluster does not meet one, the drill leaves the fault out and
// reports the reason. `observed` is set only for a cluster that quorate did not build, so managed
// clusters meet every condition that reads it.

import {
  apiServerCount,
  type Cluster,
  etcdMachines,
  getTopology,
  hasAnyVirtualIp,
  hasVirtualIp,
  listMachinesWithRole,
  workers,
} from '../../model/cluster.js'
import { type Condition, requiresManagedCluster } from '../../model/condition.js'
import type { ObservedManager } from '../../virtual-ip/faults.js'

export const always: Condition = { isMet: () => true, unmetReason: '' }

export const withVirtualIp: Condition = {
  isMet: hasVirtualIp,
  unmetReason: 'the cluster has no virtual IP',
}

/** For faults of the holder's machine, which need not know what moves the address. */
export const withAnyVirtualIp: Condition = { ...withVirtualIp, isMet: hasAnyVirtualIp }

export const withTwoBalancers: Condition = {
  isMet: (cluster) => hasVirtualIp(cluster) && listMachinesWithRole(cluster, 'balancer').length > 1,
  unmetReason: 'the cluster does not have two load balancers with a virtual IP',
}

export const withNonBalancerMachine: Condition = {
  isMet: (cluster) =>
    hasVirtualIp(cluster) &&
    cluster.machines.some((machine) => !machine.roles.includes('balancer')),
  unmetReason: 'the cluster has no virtual IP, or no machine without the role balancer',
}

/** The other members still have a majority if one is lost. */
export const withEtcdMajority: Condition = {
  isMet: (cluster) => getTopology(cluster) !== 'user-etcd' && etcdMachines(cluster).length >= 3,
  unmetReason: 'the cluster does not have three etcd members that quorate manages',
}

export const withMultipleApiServers: Condition = {
  isMet: (cluster) => apiServerCount(cluster) >= 2,
  unmetReason: 'the cluster has only one API server',
}

/** The control plane runs on several nodes of another cluster. */
export const withHostedControlPlane: Condition = {
  isMet: (cluster) => cluster.hosted !== undefined && apiServerCount(cluster) >= 2,
  unmetReason: 'the control plane does not run on several nodes of another cluster',
}

export const withWorkers: Condition = {
  isMet: (cluster) => workers(cluster).length > 0,
  unmetReason: 'the cluster has no workers',
}

export const withControlPlaneMachines: Condition = {
  isMet: (cluster) => cluster.hosted === undefined,
  unmetReason: 'the control plane runs on the nodes of another cluster',
}

export const withStackedEtcd: Condition = {
  isMet: (cluster) => cluster.hosted === undefined && getTopology(cluster) === 'stacked',
  unmetReason: 'etcd does not run on control plane machines',
}

/** Workers remain if all control planes are lost. */
export const withSeparateWorkers: Condition = {
  isMet: (cluster) =>
    cluster.hosted === undefined &&
    workers(cluster).some((worker) => !worker.roles.includes('control-plane')),
  unmetReason: 'the cluster has no control plane machines, or no worker besides them',
}

export const withZones: Condition = {
  isMet: (cluster) => new Set(cluster.machines.flatMap(({ zone }) => zone ?? [])).size > 1,
  unmetReason: 'the cluster has only one zone',
}

export const withoutZones: Condition = {
  isMet: (cluster) => !withZones.isMet(cluster) && cluster.machines.length > 1,
  unmetReason: 'the zone faults already cover every machine, or the cluster has only one machine',
}

/** Finds a DNS name that the cluster file uses instead of an IP address. */
export const findDnsName = ({ endpoint, machines }: Cluster): string | undefined =>
  endpoint.name ?? machines.find(({ hostName }) => hostName !== undefined)?.hostName

export const withDnsName: Condition = {
  isMet: (cluster) => findDnsName(cluster) !== undefined,
  unmetReason: 'neither the endpoint nor a host has a DNS name',
}

export const withEtcdTools = requiresManagedCluster(
  'it needs etcdctl and the etcd files where quorate installs them',
)

/**
 * Routers and other machines cache the last ARP announcement of an address for minutes or hours. So
 * a fault that announces the virtual IP elsewhere needs balancers that announce it again.
 */
export const withAnnouncements = requiresManagedCluster(
  'only the balancers that quorate configures are known to announce their address again',
)

/**
 * The component is a systemd service on every machine that runs it. A static pod cannot be stopped
 * with systemctl.
 */
export const withSystemdService = (component: 'proxy' | ObservedManager): Condition => ({
  isMet: ({ observed }) =>
    Object.values(observed?.machines ?? {}).every(
      (machine) => !machine[component] || machine[component].unit,
    ),
  unmetReason: `${component === 'proxy' ? 'the proxy' : component} is not a systemd service`,
})

/** systemd or kubelet can restart the component on every machine that runs it. */
export const withAutomaticRestart = (component: 'proxy' | ObservedManager | 'etcd'): Condition => ({
  isMet: ({ observed }) =>
    Object.values(observed?.machines ?? {}).every((machine) => {
      const instance = machine[component]
      if (!instance) return true

      return instance.unit !== undefined || instance.manifest !== undefined
    }),
  unmetReason: `neither systemd nor kubelet runs ${component === 'proxy' ? 'the proxy' : component}, so it would have to be started by hand`,
})
