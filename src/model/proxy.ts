/**
 * The proxy that forwards connections to the API servers. src/virtual-ip/ covers the components
 * that move the virtual IP between proxies.
 */

import type { Cluster } from './cluster.js'

export type Proxy = 'haproxy' | 'nginx'

/** The proxy of a cluster that has one. */
export const getProxyKind = ({ balancer }: Pick<Cluster, 'balancer'>): Proxy =>
  balancer === 'nginx-keepalived' ? 'nginx' : 'haproxy'

/**
 * Port on loopback that responds while the proxy itself works, independent of the API servers. The
 * virtual IP follows it.
 */
export const proxyAlivePort = 8404
export const proxyAlivePath = '/ready'
