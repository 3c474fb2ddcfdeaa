// Proposes fields of the cluster file that work in spite of the network's obstacles.

import { stringify } from 'yaml'
import { inferMachineSubnet } from '../../config/convert.js'
import { defaults } from '../../config/defaults.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import { apiServerPort } from '../../render/endpoint.js'
import type { Obstacle } from './measure.js'
import type { Need } from './scope.js'

/** Undefined if no obstacle limits it. */
export const findLargestPacket = (obstacles: readonly Obstacle[]): number | undefined => {
  const limits = obstacles.flatMap(({ mtu }) => mtu ?? [])
  return limits.length > 0 ? Math.min(...limits) : undefined
}

/** The fields of spec.network that differ from their defaults, for the plugin `routed`. */
const getNetworkFields = ({ network, machines }: Cluster): Record<string, unknown> => {
  const { plugin: _, ...fields } = network
  const defaultValues: Record<string, unknown> = {
    ...defaults,
    machineSubnet: inferMachineSubnet(machines.map(({ address }) => address)),
  }

  return Object.fromEntries(
    Object.entries(fields).filter(([field, value]) => value !== defaultValues[field]),
  )
}

const getNodeLocalFields = (cluster: Cluster): Record<string, unknown> => {
  const { also: _, ipv6Address: __, ...endpoint } = cluster.endpoint
  const address = controlPlanes(cluster)[0]?.address

  return { endpoint: { ...endpoint, address, port: apiServerPort }, balancer: 'node-local' }
}

/**
 * Returns lines of YAML, indented as below `spec`. Each field is complete, with the user's other
 * settings, so that it can replace the one in the file.
 */
export const renderWorkingFields = (cluster: Cluster, obstacles: readonly Obstacle[]): string => {
  const isUnmet = (need: Need): boolean => obstacles.some((obstacle) => obstacle.need === need)
  const mtu = findLargestPacket(obstacles)

  const network = {
    ...getNetworkFields(cluster),
    ...(isUnmet('pod-addresses') ? { encapsulation: 'vxlan' } : {}),
    ...(mtu ? { mtu } : {}),
  }
  const spec = {
    ...(isUnmet('virtual-ip') ? getNodeLocalFields(cluster) : {}),
    ...(isUnmet('pod-addresses') || mtu ? { network } : {}),
  }

  const lines = stringify({ spec }).replace(/^spec:.*\n/, '')
  return isUnmet('pool') ? `${lines}  # No loadBalancer: MetalLB cannot work here.\n` : lines
}
