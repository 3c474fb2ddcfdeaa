import { instanceOn } from '../doctor/live/balancers.js'
import { kubeadmConfigOf } from '../doctor/live/kubeadm-records.js'
import { zoneOf } from '../doctor/live/topology.js'
import { type MachineSpec, type Role, roles } from '../model/cluster.js'
import { type DiscoveredHost, type Discovery, programOf } from '../model/survey.js'
import { rolesOfNode } from './leads.js'

const inferRoles = (discovery: Discovery, host: DiscoveredHost): Role[] => {
  const node = discovery.api?.nodes?.find(({ metadata }) => metadata.name === host.name)
  const hasRole: Record<Role, boolean> = {
    'control-plane': programOf(host, 'kube-apiserver') !== undefined,
    etcd: discovery.etcd
      ? discovery.etcd.some(({ machine }) => machine === host.name)
      : programOf(host, 'etcd') !== undefined,
    worker: node !== undefined && rolesOfNode(discovery, node).includes('worker'),
    balancer: instanceOn(discovery, host) !== undefined,
  }

  // A node whose API server manifest is temporarily moved away is still a control plane.
  const nodeRoles = node ? rolesOfNode(discovery, node) : []
  return roles.filter(
    (role) => hasRole[role] || (role === 'control-plane' && nodeRoles.includes(role)),
  )
}

const roleOrder: readonly Role[] = ['balancer', 'control-plane', 'etcd', 'worker']

/**
 * The machines that have a role, including those where the SSH login failed. `balancer` means
 * keepalived with the address of the endpoint.
 */
export const machinesOf = (discovery: Discovery): MachineSpec[] => {
  const reachedMachines = discovery.hosts.flatMap((host): MachineSpec[] => {
    if (!host.live) return []

    const hostRoles = inferRoles(discovery, host)
    const isService =
      hostRoles.includes('control-plane') &&
      hostRoles.includes('etcd') &&
      programOf(host, 'etcd')?.unit !== undefined

    return [
      {
        name: host.name,
        address: host.live.address,
        roles: hostRoles,
        ssh: {},
        ...host.live.login,
        ...(isService ? { etcdService: true } : {}),
      },
    ]
  })

  const unreachedMachines = (discovery.unreached ?? []).map(({ reason, ...machine }) => machine)
  const getRank = (machine: MachineSpec): number =>
    roleOrder.findIndex((role) => machine.roles.includes(role))

  return [...reachedMachines, ...unreachedMachines]
    .filter((machine) => machine.roles.length > 0)
    .map((machine) => {
      const zone = zoneOf(
        discovery.api?.nodes?.find(({ metadata }) => metadata.name === machine.name),
      )
      return zone ? { ...machine, zone } : machine
    })
    .sort(
      (a, b) => getRank(a) - getRank(b) || a.name.localeCompare(b.name, 'en', { numeric: true }),
    )
}

/** kubeadm's clusterName, as a name for quorate. */
export const nameOf = (discovery: Discovery): string =>
  String(kubeadmConfigOf(discovery)?.clusterName ?? '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-|-$/g, '') || 'kubernetes'
