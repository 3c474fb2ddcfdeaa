// The address at which each kind of client (user, kubelet, pod, quorate) reaches the API. With the
// `node-local` balancer, every node runs its own proxy. A "hosted" control plane runs as pods of
// another cluster, the host cluster.

import {
  type ApiAddress,
  type Cluster,
  controlPlanes,
  hasVirtualIp,
  isEndpointNameOnly,
  isNode,
  type MachineSpec,
  nodeLocalAddress,
  nodes,
  podsUseBalancer,
} from '../model/cluster.js'

/** Port of every API server on its own machine. The port of the endpoint may differ. */
export const apiServerPort = 6443
/** Port of a node-local proxy on the loopback interface of every node. */
export const nodeLocalPort = 7443

export const apiServerUrl = (machine: Pick<MachineSpec, 'address'>): string =>
  `https://${machine.address}:${apiServerPort}`

/** Address and port of a node's own proxy for pods. */
export const nodeLocalProxyEndpoint: ApiAddress = { address: nodeLocalAddress, port: nodeLocalPort }

/** An address of an API server on the machines' network. */
export interface ApiEndpoint extends ApiAddress {
  /** Name of the machine, or of the host cluster if there is one address for all API servers. */
  name: string
}

/**
 * All addresses of API servers. For a hosted control plane, these are the nodes of the host
 * cluster, and only nodes with an API server pod respond (externalTrafficPolicy: Local). With a
 * LoadBalancer, there is one address.
 */
export const apiEndpoints = (cluster: Cluster): ApiEndpoint[] => {
  const { hosted } = cluster
  if (!hosted) {
    return controlPlanes(cluster).map(({ name, address }) => ({
      name,
      address,
      port: cluster.observed?.machines[name]?.apiServer?.port ?? apiServerPort,
    }))
  }

  const { host, service } = hosted
  if (service.type === 'LoadBalancer') {
    return [{ name: host.name, address: service.address, port: cluster.endpoint.port }]
  }

  return nodes(host).map(({ name, address }) => ({ name, address, port: service.port }))
}

/**
 * The endpoint for clients outside the nodes. The endpoint of a hosted control plane exists only on
 * its own nodes, so other clients use one of apiEndpoints.
 */
export const endpointUrl = (cluster: Cluster): string => {
  const { address, port } = (cluster.hosted && apiEndpoints(cluster)[0]) || cluster.endpoint
  return `https://${address}:${port}`
}

/** The server in the kubeconfigs of users. */
export const userEndpointUrl = (cluster: Cluster): string => {
  const { name } = cluster.endpoint
  return name ? `https://${name}:${userEndpointPort(cluster)}` : endpointUrl(cluster)
}

export const userEndpointPort = (cluster: Cluster): number =>
  ((cluster.hosted && apiEndpoints(cluster)[0]) || cluster.endpoint).port

/**
 * Where quorate reaches the API like a client outside the nodes, without DNS. Of several addresses,
 * any may respond.
 */
export const listExternalApiEndpoints = (cluster: Cluster): ApiAddress[] =>
  cluster.hosted || isEndpointNameOnly(cluster) ? apiEndpoints(cluster) : [cluster.endpoint]

/** The additional loopback address of every node, where pods reach the node's proxy. */
export const getNodeProxyEndpoint = (cluster: Cluster): ApiAddress | undefined => {
  if (cluster.hosted) return cluster.endpoint
  return cluster.balancer === 'node-local' && podsUseBalancer(cluster)
    ? nodeLocalProxyEndpoint
    : undefined
}

/**
 * The address behind the Service `kubernetes`. Undefined if each API server adds its own address.
 */
export const getPodApiEndpoint = (cluster: Cluster): ApiAddress | undefined =>
  podsUseBalancer(cluster) ? (getNodeProxyEndpoint(cluster) ?? cluster.endpoint) : undefined

/** All addresses behind the Service `kubernetes`. */
export const listPodApiAddresses = (cluster: Cluster): string[] => {
  const endpoint = getPodApiEndpoint(cluster)
  return endpoint ? [endpoint.address] : controlPlanes(cluster).map((machine) => machine.address)
}

/**
 * The URL for kube-proxy and workers: the node's own proxy if there is one, otherwise the endpoint.
 */
export const nodeEndpointUrl = (cluster: Cluster): string =>
  cluster.balancer === 'node-local' ? `https://127.0.0.1:${nodeLocalPort}` : endpointUrl(cluster)

/**
 * The API server for a machine's kubelet. A control plane uses its own, so that kubelet and API
 * server always have matching versions (kubeadm's ControlPlaneKubeletLocalMode), and so that it can
 * start without a virtual IP.
 */
export const kubeletServerUrl = (cluster: Cluster, machine: MachineSpec): string =>
  machine.roles.includes('control-plane') ? apiServerUrl(machine) : nodeEndpointUrl(cluster)

/**
 * Whether a proxy for the virtual IP runs beside an API server. Then they must listen on different
 * addresses.
 */
export const isColocated = (cluster: Cluster, machine: MachineSpec): boolean =>
  hasVirtualIp(cluster) &&
  machine.roles.includes('balancer') &&
  machine.roles.includes('control-plane')

/** Whether an API proxy (haproxy or nginx) runs on this machine, and for which address. */
export const getProxyBinding = (
  cluster: Cluster,
  machine: MachineSpec,
): 'virtual-ip' | 'loopback' | undefined => {
  if (hasVirtualIp(cluster)) return machine.roles.includes('balancer') ? 'virtual-ip' : undefined
  if (cluster.balancer !== 'node-local') return undefined

  return isNode(machine) ? 'loopback' : undefined
}
