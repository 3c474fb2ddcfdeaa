import type { Cluster } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { getProxyKind, proxyAlivePath, proxyAlivePort } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'

/**
 * The script that tests whether a balancer's proxy responds. Every manager moves the virtual IP
 * away when it fails.
 */
export const proxyHealthCheck = `${libexec}/proxy-health-check`

export const proxyHealthCheckFile = (): ManagedFile => ({
  path: proxyHealthCheck,
  content: guestFile('services/proxy-health-check.sh'),
  mode: 0o755,
})

/** Arguments of guest/services/proxy-health-check.sh. */
export const proxyHealthParameters = (cluster: Cluster, { vrrpCheck: check }: Timing): string[] => [
  `unit=${getProxyKind(cluster)}`,
  `port=${proxyAlivePort}`,
  `path=${proxyAlivePath}`,
  `probes=${Math.max(1, Math.floor(1000 / check.intervalMs))}`,
  `interval_ms=${check.intervalMs}`,
  `timeout_ms=${check.timeoutMs}`,
  `fall=${check.intervalMs < 1000 ? check.fall : 1}`,
  `restart_ms=${check.restartMs}`,
]
