import { gossipPort, metricsPort } from '../features/addons/render/metallb.js'
import { jobsOn, metricsPorts } from '../features/metrics/model.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  entriesOf,
  etcdMachines,
  type MachineSpec,
  nodes,
  workers,
} from '../model/cluster.js'
import { proxyAlivePort } from '../model/proxy.js'
import { reachPort, watchesReach } from '../render/balancer-watches.js'
import { apiServerPort, nodeLocalPort, proxyPlace } from '../render/endpoint.js'
import { etcdHealthPort } from '../render/etcd.js'
import { type Traffic, udpPortsOf } from '../virtual-ip/connections.js'
import { getVipManager } from '../virtual-ip/managers.js'

/** A port on which a program of the cluster listens. */
export interface NeededPort {
  port: number
  program: string
  /**
   * Set if the program listens only on this address. Another program can then use the same port on
   * another address.
   */
  address?: string
  /** Default: TCP. */
  udp?: boolean
}

const loopback = '127.0.0.1'
const kubeletPort = 10_250

/** Returns all ports that must be free on a machine. */
export const portsOn = (cluster: Cluster, machine: MachineSpec): NeededPort[] => {
  const is = (list: readonly MachineSpec[]): boolean =>
    list.some((one) => one.name === machine.name)

  const place = proxyPlace(cluster, machine)
  return [
    ...(is(nodes(cluster))
      ? [
          { port: kubeletPort, program: 'kubelet' },
          { port: 10_248, program: 'kubelet', address: loopback },
          { port: 10_249, program: 'kube-proxy', address: loopback },
          { port: 10_256, program: 'kube-proxy' },
        ]
      : []),
    ...(cluster.loadBalancer && is(workers(cluster))
      ? [gossipPort, metricsPort].map((port) => ({ port, program: 'MetalLB' }))
      : []),
    ...(is(controlPlanes(cluster))
      ? [
          { port: apiServerPort, program: 'kube-apiserver', address: machine.address },
          { port: 10_257, program: 'kube-controller-manager', address: loopback },
          { port: 10_259, program: 'kube-scheduler', address: loopback },
        ]
      : []),
    ...(is(etcdMachines(cluster))
      ? [
          { port: 2379, program: 'etcd' },
          { port: 2380, program: 'etcd', address: machine.address },
          { port: etcdHealthPort, program: 'etcd', address: loopback },
        ]
      : []),
    ...(place === 'virtual-ip'
      ? [
          ...entriesOf(cluster).map(({ address, port }) => ({
            port,
            program: 'the load balancer',
            address,
          })),
          { port: proxyAlivePort, program: 'the load balancer', address: loopback },
          ...udpPortsOf(getVipManager(cluster)?.traffic).map((port) => ({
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
    ...(place === 'loopback'
      ? [{ port: nodeLocalPort, program: 'the load balancer', address: loopback }]
      : []),
    ...jobsOn(cluster, machine)
      .filter((job) => job !== 'apiserver')
      .map((job) => ({
        port: metricsPorts[job],
        program: 'spec.metrics',
        address: machine.address,
      })),
  ]
}

/** A required connection between two machines. A number is a TCP port. */
export interface Connection {
  from: string
  to: string
  port: number | Traffic
}

/** Returns all connections that the machines of a cluster need. */
export const connectionsOf = (cluster: Cluster): Connection[] => {
  const between = (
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
  const planes = controlPlanes(cluster)
  const members = etcdMachines(cluster)
  const withProxy = cluster.machines.filter((machine) => proxyPlace(cluster, machine))

  return [
    ...between(members, members, 2380),
    ...between([...new Set([...planes, ...members])], members, 2379),
    ...between(withProxy, planes, apiServerPort),
    ...between(planes, nodes(cluster), kubeletPort),
    ...(manager ? between(balancers(cluster), balancers(cluster), manager.traffic) : []),
  ]
}
