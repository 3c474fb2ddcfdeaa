// Converts discovered hosts to the machine entries of a cluster, inferring each machine's roles
// from its processes and its Node.

import { findEndpointInstance } from '../doctor/live/balancers.js'
import { getKubeadmClusterConfig } from '../doctor/live/kubeadm-records.js'
import { getNodeZone } from '../doctor/live/topology.js'
import { type MachineSpec, type Role, roles } from '../model/cluster.js'
import { type DiscoveredHost, type Discovery, findConfiguredProcess } from '../model/discovery.js'
import { inferNodeRoles } from './candidates.js'

const inferRoles = (discovery: Discovery, host: DiscoveredHost): Role[] => {
  const node = discovery.api?.nodes?.find(({ metadata }) => metadata.name === host.name)
  const hasRole: Record<Role, boolean> = {
    'control-plane': findConfiguredProcess(host, 'kube-apiserver') !== undefined,
    etcd: discovery.etcd
      ? discovery.etcd.some(({ machine }) => machine === host.name)
      : findConfiguredProcess(host, 'etcd') !== undefined,
    worker: node !== undefined && inferNodeRoles(discovery, node).includes('worker'),
    balancer: findEndpointInstance(discovery, host) !== undefined,
  }

  // A node whose API server manifest is temporarily moved away is still a control plane.
  const nodeRoles = node ? inferNodeRoles(discovery, node) : []
  return roles.filter(
    (role) => hasRole[role] || (role === 'control-plane' && nodeRoles.includes(role)),
  )
}

const roleOrder: readonly Role[] = ['balancer', 'control-plane', 'etcd', 'worker']

/**
 * Lists the machines that have a role, including those where the SSH login failed. A machine is a
 * `balancer` if its keepalived manages the control plane endpoint's virtual IP.
 */
export const listDiscoveredMachines = (discovery: Discovery): MachineSpec[] => {
  const reachedMachines = discovery.hosts.flatMap((host): MachineSpec[] => {
    if (!host.live) return []

    const hostRoles = inferRoles(discovery, host)
    const runsStackedEtcdUnderSystemd =
      hostRoles.includes('control-plane') &&
      hostRoles.includes('etcd') &&
      findConfiguredProcess(host, 'etcd')?.unit !== undefined

    return [
      {
        name: host.name,
        address: host.live.address,
        roles: hostRoles,
        ssh: {},
        ...host.live.login,
        ...(runsStackedEtcdUnderSystemd ? { etcdService: true } : {}),
      },
    ]
  })

  const unreachedMachines = (discovery.unreached ?? []).map(({ reason, ...machine }) => machine)
  const getRank = (machine: MachineSpec): number =>
    roleOrder.findIndex((role) => machine.roles.includes(role))

  return [...reachedMachines, ...unreachedMachines]
    .filter((machine) => machine.roles.length > 0)
    .map((machine) => {
      const zone = getNodeZone(
        discovery.api?.nodes?.find(({ metadata }) => metadata.name === machine.name),
      )
      return zone ? { ...machine, zone } : machine
    })
    .sort(
      (a, b) => getRank(a) - getRank(b) || a.name.localeCompare(b.name, 'en', { numeric: true }),
    )
}

/** Returns kubeadm's clusterName, reduced to the characters that quorate allows in a name. */
export const getDiscoveredClusterName = (discovery: Discovery): string =>
  String(getKubeadmClusterConfig(discovery)?.clusterName ?? '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-|-$/g, '') || 'kubernetes'
