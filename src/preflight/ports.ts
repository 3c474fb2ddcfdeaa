// The ports that must be free on a new host, and the connections that must work between hosts.

import { gossipPort, metricsPort } from '../features/addons/render/metallb.js'
import { listScrapeJobs, metricsPorts } from '../features/metrics/model.js'
import { vxlanPort } from '../features/pod-network/model.js'
import { hasVxlanDevice } from '../features/pod-network/render.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  listApiEndpoints,
  type MachineSpec,
  nodes,
  workers,
} from '../model/cluster.js'
import { kubeletPort } from '../model/node.js'
import { proxyAlivePort } from '../model/proxy.js'
import { reachPort, watchesReach } from '../render/balancer-watches.js'
import { apiServerPort, getProxyBinding, nodeLocalPort } from '../render/endpoint.js'
import { etcdHealthPort } from '../render/etcd.js'
import { listUdpPorts, type Traffic } from '../virtual-ip/connections.js'
import { getVipManager } from '../virtual-ip/managers.js'

/** A port on which a cluster component listens. */
export interface NeededPort {
  port: number
  program: string
  /**
   * Set if the component listens only on this address. Another process can then use the same port
   * on another address.
   */
  address?: string
  /** Default: TCP. */
  udp?: boolean
}

const loopback = '127.0.0.1'

/** Returns all ports that must be free on a machine. */
export const listRequiredPorts = (cluster: Cluster, machine: MachineSpec): NeededPort[] => {
  const isAmong = (list: readonly MachineSpec[]): boolean =>
    list.some((candidate) => candidate.name === machine.name)

  const proxyLocation = getProxyBinding(cluster, machine)
  return [
    ...(isAmong(nodes(cluster))
      ? [
          { port: kubeletPort, program: 'kubelet' },
          { port: 10_248, program: 'kubelet', address: loopback },
          { port: 10_249, program: 'kube-proxy', address: loopback },
          { port: 10_256, program: 'kube-proxy' },
        ]
      : []),
    ...(hasVxlanDevice(cluster, machine) ? [{ port: vxlanPort, program: 'VXLAN', udp: true }] : []),
    ...(cluster.loadBalancer && isAmong(workers(cluster))
      ? [gossipPort, metricsPort].map((port) => ({ port, program: 'MetalLB' }))
      : []),
    ...(isAmong(controlPlanes(cluster))
      ? [
          { port: apiServerPort, program: 'kube-apiserver', address: machine.address },
          { port: 10_257, program: 'kube-controller-manager', address: loopback },
          { port: 10_259, program: 'kube-scheduler', address: loopback },
        ]
      : []),
    ...(isAmong(etcdMachines(cluster))
      ? [
          { port: 2379, program: 'etcd' },
          { port: 2380, program: 'etcd', address: machine.address },
          { port: etcdHealthPort, program: 'etcd', address: loopback },
        ]
      : []),
    ...(proxyLocation === 'virtual-ip'
      ? [
          ...listApiEndpoints(cluster).map(({ address, port }) => ({
            port,
            program: 'the load balancer',
            address,
          })),
          { port: proxyAlivePort, program: 'the load balancer', address: loopback },
          ...listUdpPorts(getVipManager(cluster)?.traffic).map((port) => ({
            port,
            program: 'the load balancer',
            address: machine.address,
            udp: true,
          })),
        ]
      : []),
    ...(watchesReach(cluster, machine)
      ? [{ port: reachPort, program: 'the load balancer', address: machine.address }]
      : []),
    ...(proxyLocation === 'loopback'
      ? [{ port: nodeLocalPort, program: 'the load balancer', address: loopback }]
      : []),
    ...listScrapeJobs(cluster, machine)
      .filter((job) => job !== 'apiserver')
      .map((job) => ({
        port: metricsPorts[job],
        program: 'spec.metrics',
        address: machine.address,
      })),
  ]
}

/**
 * A required connection between two machines. A number is a TCP port; `Traffic` is 'vrrp' or
 * 'PORT/udp'.
 */
export interface Connection {
  from: string
  to: string
  port: number | Traffic
}

/** Returns all connections that the machines of a cluster need. */
export const listRequiredConnections = (cluster: Cluster): Connection[] => {
  const connectAll = (
    sources: readonly MachineSpec[],
    targets: readonly MachineSpec[],
    port: Connection['port'],
  ): Connection[] =>
    sources.flatMap((from) =>
      targets
        .filter((to) => to.name !== from.name)
        .map((to) => ({ from: from.name, to: to.name, port })),
    )

  const manager = getVipManager(cluster)
  const controlPlaneMachines = controlPlanes(cluster)
  const members = etcdMachines(cluster)
  const proxyMachines = cluster.machines.filter((machine) => getProxyBinding(cluster, machine))

  return [
    ...connectAll(members, members, 2380),
    ...connectAll([...new Set([...controlPlaneMachines, ...members])], members, 2379),
    ...connectAll(proxyMachines, controlPlaneMachines, apiServerPort),
    ...connectAll(controlPlaneMachines, nodes(cluster), kubeletPort),
    ...(manager ? connectAll(balancers(cluster), balancers(cluster), manager.traffic) : []),
  ]
}
