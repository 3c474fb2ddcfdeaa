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
 * Loopback port of the proxy's own health check, which does not depend on the API servers. A
 * balancer gives up the virtual IP if this check fails.
 */
export const proxyAlivePort = 8404
export const proxyAlivePath = '/ready'
