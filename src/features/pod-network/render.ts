// The files of a node's VXLAN device. All of its entries follow from the cluster file, so no agent
// runs, and nothing is learned from packets.

import { listPodCidrs } from '../../config/pod-cidr.js'
import { type Cluster, type MachineSpec, nodes } from '../../model/cluster.js'
import { libexec, type ManagedFile } from '../../model/managed-file.js'
import { guestFile } from '../../package.js'
import { getPodMtu, usesVxlan, vxlanDevice, vxlanPort } from './model.js'

export const vxlanScriptPath = `${libexec}/network-vxlan`
export const vxlanNodesPath = '/etc/quorate/vxlan-nodes'

export const hasVxlanDevice = (cluster: Cluster, machine: MachineSpec): boolean =>
  usesVxlan(cluster) && nodes(cluster).some(({ name }) => name === machine.name)

/** A locally administered address that ends with the four bytes of the machine's address. */
const getMacAddress = ({ address }: MachineSpec): string => {
  const bytes = address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0'))
  return ['02', '72', ...bytes].join(':')
}

/** The gateway of a route to a node's pods. It only selects the node's neighbour entry. */
export const renderVxlanNextHop = ({ address }: MachineSpec, family: 4 | 6): string =>
  family === 4
    ? `dev ${vxlanDevice} via ${address} onlink`
    : `dev ${vxlanDevice} via fe80::${address}`

/** Variables of guest/services/network-vxlan.sh. */
export const vxlanVariables = (cluster: Cluster, machine: MachineSpec): Record<string, string> => {
  if (!hasVxlanDevice(cluster, machine)) return {}

  // No pod gets the first address of a subnet.
  const [address = '', ipv6Address] = listPodCidrs(cluster, machine).map((cidr) =>
    cidr.replace(/\/\d+$/, ''),
  )

  return {
    VXLAN_DEVICE: vxlanDevice,
    VXLAN_PORT: String(vxlanPort),
    VXLAN_MTU: String(getPodMtu(cluster)),
    VXLAN_MAC: getMacAddress(machine),
    VXLAN_ADDRESS: address,
    ...(ipv6Address ? { VXLAN_ADDRESS6: ipv6Address } : {}),
  }
}

/** `unit` is the service that runs the script. */
export const vxlanFiles = (cluster: Cluster, machine: MachineSpec, unit: string): ManagedFile[] => {
  if (!hasVxlanDevice(cluster, machine)) return []

  const lines = nodes(cluster).map((node) => `${node.address} ${getMacAddress(node)}\n`)
  return [
    { path: vxlanScriptPath, content: guestFile('services/network-vxlan.sh'), mode: 0o755, unit },
    { path: vxlanNodesPath, content: lines.join(''), unit },
  ]
}
