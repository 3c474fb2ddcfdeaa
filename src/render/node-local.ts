import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import { getNodeProxyEndpoint, nodeLocalPort } from './endpoint.js'
import { haproxyConfig } from './haproxy.js'

/**
 * haproxy.cfg of a node's own proxy. It listens only on loopback, so it fails only together with
 * its node.
 */
export const renderNodeLocal = (
  cluster: Cluster,
  _machine: MachineSpec,
  timing: Timing,
): string => {
  // Pods that use the Service `kubernetes` reach this proxy, too.
  const podEndpoint = getNodeProxyEndpoint(cluster)
  return haproxyConfig(
    cluster,
    timing,
    { address: '127.0.0.1', port: nodeLocalPort },
    ...(podEndpoint ? [podEndpoint] : []),
  )
}
