// The encapsulation and the packet size of the `routed` network plugin.

import type { Cluster } from '../../model/cluster.js'
import { defaultMtu } from '../../model/settings/pod-network.js'

export const vxlanDevice = 'quorate-vxlan'
export const vxlanPort = 4789

/** The outer IPv4, UDP and VXLAN headers, and the inner Ethernet header. */
export const vxlanOverheadBytes = 50

type Network = Pick<Cluster, 'network'>

export const usesVxlan = ({ network }: Network): boolean =>
  network.plugin.kind === 'routed' && network.encapsulation === 'vxlan'

export const getPodMtu = (cluster: Network): number =>
  (cluster.network.mtu ?? defaultMtu) - (usesVxlan(cluster) ? vxlanOverheadBytes : 0)
