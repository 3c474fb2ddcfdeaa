// The encapsulation and the packet size of the `routed` network plugin.

import type { Cluster } from '../../model/cluster.js'
import { defaultMtu } from '../../model/settings/pod-network.js'

export const vxlanDevice = 'quorate-vxlan'
export const vxlanPort = 4789

/** The outer IPv4, UDP and VXLAN headers, and the inner Ethernet header. */
export const vxlanOverheadBytes = 50

/** RFC 8200. Linux turns IPv6 off on an interface with a smaller MTU. */
export const minIpv6Mtu = 1280

type Network = Pick<Cluster, 'network'>

export const usesVxlan = ({ network }: Network): boolean =>
  network.plugin.kind === 'routed' && network.encapsulation === 'vxlan'

export const getNetworkMtu = ({ network }: Network): number => network.mtu ?? defaultMtu

export const getPodMtu = (cluster: Network): number =>
  getNetworkMtu(cluster) - (usesVxlan(cluster) ? vxlanOverheadBytes : 0)

/** Pods cannot reach those of another mode. `plugin` is the user's own, whoever installs it. */
export type PodNetworkMode = 'routed' | 'vxlan' | 'plugin'

export const getPodNetworkMode = (cluster: Network): PodNetworkMode => {
  if (cluster.network.plugin.kind !== 'routed') return 'plugin'
  return usesVxlan(cluster) ? 'vxlan' : 'routed'
}

export const usesOwnPlugin = (cluster: Network): boolean => getPodNetworkMode(cluster) === 'plugin'

export interface PodNetworkChange {
  field: string
  was: string
  now: string
}

/** The field in which two clusters of different modes differ. */
export const describePodNetworkChange = (from: Network, to: Network): PodNetworkChange =>
  usesOwnPlugin(from) || usesOwnPlugin(to)
    ? { field: 'spec.network.plugin', was: from.network.plugin.kind, now: to.network.plugin.kind }
    : {
        field: 'spec.network.encapsulation',
        was: from.network.encapsulation ?? 'none',
        now: to.network.encapsulation ?? 'none',
      }
