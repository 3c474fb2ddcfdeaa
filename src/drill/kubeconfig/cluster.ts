// Describes a cluster from its Nodes, so that the drill can treat it as an observed one.

import { isIPv4 } from 'node:net'
import { getNodeZone, type Node } from '../../client/kubernetes-node.js'
import type { Kubeconfig } from '../../discover/load-kubeconfig.js'
import { buildObservedCluster } from '../../discover/observed-cluster.js'
import { controlPlaneKeys } from '../../doctor/live/topology.js'
import { type ComponentName, getComponentName } from '../../impact/control-plane.js'
import {
  type Cluster,
  controlPlanes,
  type MachineSpec,
  type Role,
  roles,
} from '../../model/cluster.js'
import type { Untestable } from '../report/drill-report.js'
import { type ApiState, findApiServerLease } from './api-state.js'

const etcdRoleKey = 'node-role.kubernetes.io/etcd'

const inferRoles = (state: ApiState, { metadata: { name, labels = {} }, spec }: Node): Role[] => {
  const runs = (component: ComponentName): boolean =>
    state.componentPods.some(
      (pod) => pod.spec?.nodeName === name && getComponentName(pod) === component,
    )

  const hasApiServer = runs('kube-apiserver') || findApiServerLease(state, name) !== undefined
  const isControlPlane = hasApiServer || controlPlaneKeys.some((key) => key in labels)
  const isMember = runs('etcd') || etcdRoleKey in labels

  // Kubernetes sets the taints with this prefix for a time, for example on a cordoned node.
  const repelsPods = spec?.taints?.some(
    ({ key, effect }) => effect !== 'PreferNoSchedule' && !key.startsWith('node.kubernetes.io/'),
  )
  const isReserved = (isControlPlane || isMember) && repelsPods

  const hasRole = {
    'control-plane': isControlPlane,
    etcd: isMember,
    worker: !isReserved,
    balancer: false,
  }
  return roles.filter((role) => hasRole[role])
}

const toMachine = (state: ApiState, node: Node): MachineSpec => {
  const addresses = node.status?.addresses?.filter(({ type }) => type === 'InternalIP') ?? []
  const { address = '' } = addresses.find((entry) => isIPv4(entry.address)) ?? addresses[0] ?? {}
  const zone = getNodeZone(node)

  return {
    name: node.metadata.name,
    address,
    roles: inferRoles(state, node),
    ...(zone ? { zone } : {}),
  }
}

/** A name that can be typed and used in paths. In a cloud, the entry can be `arn:...:cluster/shop`. */
export const getKubeconfigClusterName = ({
  clusterName,
}: Pick<Kubeconfig, 'clusterName'>): string => {
  const lastPart = clusterName.slice(clusterName.lastIndexOf('/') + 1).slice(0, 63)
  return (
    lastPart
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, '-')
      .replace(/^-|-$/g, '') || 'kubernetes'
  )
}

export const buildApiOnlyCluster = (
  kubeconfig: Pick<Kubeconfig, 'clusterName' | 'server'>,
  kubernetesVersion: string,
  state: ApiState,
): Cluster => {
  const { host, port } = kubeconfig.server
  const defaults = buildObservedCluster(
    { hosts: [], unexamined: [] },
    getKubeconfigClusterName(kubeconfig),
    [],
  )
  const machines = state.nodes.map((node) => toMachine(state, node))
  const details = machines.map(({ name }) => [name, { noLogin: 'quorate has only a kubeconfig' }])

  return {
    ...defaults,
    kubernetesVersion,
    endpoint: { address: host, port },
    machines,
    observed: {
      ...defaults.observed,
      machines: Object.fromEntries(details),
      findings: [],
      apiOnly: true,
    },
  }
}

export const listUntestableParts = (cluster: Cluster, hasProbePods: boolean): Untestable[] => {
  const otherMachines =
    controlPlanes(cluster).length > 0
      ? 'load balancers and separate etcd members'
      : 'the control plane and its load balancers'

  const parts = [
    { what: 'faults of processes, networks and disks, and reboots', because: 'they need SSH' },
    {
      what: 'the data of each API server and etcd member',
      because: 'writes are verified only through the endpoint',
    },
    {
      what: 'the etcd leader and the holder of a virtual IP',
      because: 'the API does not name them',
    },
    { what: `the loss of ${otherMachines}`, because: 'only Nodes are turned off' },
  ]
  if (hasProbePods) return parts

  return [
    ...parts,
    { what: 'requests from pods', because: 'they need --probe with a Service, or --probe-image' },
  ]
}
