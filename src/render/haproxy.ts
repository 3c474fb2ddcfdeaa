// Renders haproxy.cfg: a TCP proxy in front of the API servers, with health checks on /readyz.

import { toDurationString } from '../base/duration.js'
import { ipv6Addresses } from '../features/dual-stack/model.js'
import { hasMetrics } from '../features/metrics/model.js'
import {
  type ApiAddress,
  type Cluster,
  listApiEndpoints,
  type MachineSpec,
} from '../model/cluster.js'
import { proxyAlivePath, proxyAlivePort } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { apiSocketVariable } from './api-socket.js'
import { apiEndpoints, isColocated, nodeLocalPort, nodeLocalProxyEndpoint } from './endpoint.js'

export const haproxyConfigPath = '/etc/haproxy/haproxy.cfg'
export const haproxySessionsPath = '/etc/haproxy/shutdown-sessions.lua'
export const haproxyAdminSocket = '/run/haproxy/admin.sock'
export const haproxyMetricsSocket = '/run/haproxy/metrics.sock'
export const interimProxyUnit = 'quorate-interim-proxy.service'
export const haproxyBackend = 'apiservers'
/**
 * The backend that checks each API server and carries no traffic. The servers of `haproxyBackend`
 * use its results.
 */
export const haproxyChecks = 'readyz'
/** Suffix for the second entry of a server, without a check. shutdown-sessions.lua has it too. */
export const uncheckedServerSuffix = '-unchecked'

/**
 * Each connection needs two file descriptors: 16,000 are below the limit of 20,000 for a lab
 * machine.
 */
const maxConnections = 8000

const globalSection = (timing: Timing): string[] => [
  'global',
  '  log stdout format raw daemon notice',
  '  # Without this limit, haproxy would reserve memory for as many connections as files may be open, which can be a billion.',
  `  maxconn ${maxConnections}`,
  '  # After a reload, the old process keeps its open watches. End it after this time.',
  '  hard-stop-after 30s',
  '  user haproxy',
  '  group haproxy',
  `  stats socket ${haproxyAdminSocket} mode 600 level admin expose-fd listeners`,
  '  stats timeout 30s',
  '  # Closes the sessions of servers that are down.',
  `  setenv CONNECT_TIMEOUT_MS ${timing.connectMs}`,
  `  setenv KEEP_SESSIONS_S ${Math.ceil(timing.backendCheck.cutMs / 1000)}`,
  `  lua-load ${haproxySessionsPath}`,
]

const defaultsSection = (timing: Timing): string[] => [
  'defaults',
  '  mode tcp',
  '  log global',
  '  option dontlognull',
  `  timeout connect ${toDurationString(timing.connectMs)}`,
  '  # The same on both sides, and longer than the duration of a watch. A shorter timeout would interrupt watches, logs and exec.',
  `  timeout client ${toDurationString(timing.idleMs)}`,
  `  timeout server ${toDurationString(timing.idleMs)}`,
  '  timeout client-fin 30s',
  '  timeout server-fin 30s',
  '  option tcpka',
  `  timeout check ${toDurationString(timing.backendCheck.timeoutMs)}`,
  `  retries ${timing.retries}`,
  '  # The first retry uses another API server, so a dead server costs one connect timeout and no failed request.',
  '  option redispatch 1',
]

/** haproxy's own liveness endpoint. A balancer on which it fails gives up the virtual IP. */
const aliveSection = (): string[] => [
  'frontend alive',
  '  mode http',
  `  bind 127.0.0.1:${proxyAlivePort}`,
  '  timeout client 5s',
  '  # Independent of the backends: if all API servers are down, no machine should give up the virtual IP.',
  `  monitor-uri ${proxyAlivePath}`,
  '  http-request return status 404',
]

/**
 * Serves metrics on a socket. guest/services/metrics-serve.pl opens the port and checks the
 * password.
 */
const metricsSection = ({ metrics }: Cluster): string[] => [
  'frontend metrics',
  '  mode http',
  '  # quorate-metrics.service passes requests on, and checks the password of the statistics page.',
  `  bind ${haproxyMetricsSocket} mode 660 group haproxy`,
  '  maxconn 32',
  '  timeout client 15s',
  '  http-request use-service prometheus-exporter if { path /metrics }',
  ...(metrics?.statsPage ? ['  stats enable', '  stats uri /stats', '  stats refresh 5s'] : []),
]

/**
 * The checks have their own backend, because `timeout connect` of a backend also limits the connect
 * and TLS handshake of its checks. The short timeout for clients, 200 ms, would mark a busy API
 * server as down, because its handshake takes longer, and close all sessions through it.
 */
const readyzBackends = (cluster: Cluster, timing: Timing, caFile: string): string[][] => {
  const check = timing.backendCheck
  const intervals = `inter ${toDurationString(check.intervalMs)} fastinter ${toDurationString(check.fastIntervalMs)} downinter ${toDurationString(check.downIntervalMs)}`
  const checks = [
    `backend ${haproxyChecks}`,
    '  # Time limit of a check, including its TLS handshake. For clients, the timeout in the section defaults applies.',
    `  timeout connect ${toDurationString(check.timeoutMs)}`,
    '  # Before a planned stop, /readyz fails early; /healthz and /livez succeed until the end.',
    '  option httpchk',
    '  http-check send meth GET uri /readyz ver HTTP/1.1 hdr Host kubernetes',
    '  http-check expect status 200',
    '  option log-health-checks',
    `  default-server ${intervals} fall ${check.fall} rise ${check.rise}`,
    ...apiEndpoints(cluster).map(
      (endpoint) =>
        `  server ${endpoint.name} ${endpoint.address}:${endpoint.port} check check-ssl verify required ca-file ${caFile} verifyhost kubernetes`,
    ),
  ]

  const servers = [
    `backend ${haproxyBackend}`,
    '  # Sessions can last for hours, so round robin would not balance the load.',
    '  balance leastconn',
    '  # /readyz depends on etcd, so a short problem of etcd can mark all servers as down. Then the entries without a check are used.',
    '  option allbackups',
    '  default-server tcp-ut 15s',
    ...apiEndpoints(cluster).map(
      (endpoint) =>
        `  server ${endpoint.name} ${endpoint.address}:${endpoint.port} track ${haproxyChecks}/${endpoint.name}`,
    ),
    ...apiEndpoints(cluster).map(
      (endpoint) =>
        `  server ${endpoint.name}${uncheckedServerSuffix} ${endpoint.address}:${endpoint.port} backup`,
    ),
  ]

  return [checks, servers]
}

/**
 * A complete haproxy.cfg for one address. The text is the same on every balancer, because
 * differences would only become visible after a failure. With `transparent`, haproxy can listen on
 * an address that the machine does not have yet, if it gets no socket. It also binds
 * `extraEndpoints`.
 */
export const haproxyConfig = (
  cluster: Cluster,
  timing: Timing,
  primary: ApiAddress,
  ...extraEndpoints: ApiAddress[]
): string => {
  const address = `${primary.address}:${primary.port}`
  // A default value within the braces would need haproxy 2.5.
  const bind = `"\${${apiSocketVariable}}" transparent`
  const backends = readyzBackends(cluster, timing, '/etc/haproxy/ca.crt')

  const sections = [
    [
      '# Written by quorate; changes here are overwritten. TLS connections are passed through, so that client certificates work.',
      ...globalSection(timing),
      '  # Only if systemd passes no socket.',
      `  presetenv ${apiSocketVariable} ${address}`,
    ],
    defaultsSection(timing),
    [
      'frontend api',
      `  bind ${bind}`,
      ...extraEndpoints.map(
        (endpoint) => `  bind ${endpoint.address}:${endpoint.port} transparent`,
      ),
      `  default_backend ${haproxyBackend}`,
    ],
    ...backends,
    aliveSection(),
    ...(hasMetrics(cluster) ? [metricsSection(cluster)] : []),
  ]

  return `${sections.map((lines) => lines.join('\n')).join('\n\n')}\n`
}

/**
 * haproxy.cfg of a balancer with a virtual IP. A standby listens on the address before it has it,
 * so a takeover does not have to start a process. On a machine with an API server, both use the
 * same port on different addresses. There, haproxy also listens on the address of the previous
 * node-local proxy, until pods use the virtual IP.
 */
export const renderHaproxy = (cluster: Cluster, _machine: MachineSpec, timing: Timing): string => {
  const hasColocatedProxy = cluster.machines.some((machine) => isColocated(cluster, machine))
  const ipv6Endpoints = ipv6Addresses([cluster.endpoint]).map((address) => ({
    address: `[${address}]`,
    port: cluster.endpoint.port,
  }))

  return haproxyConfig(
    cluster,
    timing,
    ...listApiEndpoints(cluster),
    ...ipv6Endpoints,
    ...(hasColocatedProxy ? [nodeLocalProxyEndpoint] : []),
  )
}

/**
 * Configuration of a second haproxy, which serves only its own node. The status and the metrics
 * remain those of the first one.
 */
export const renderInterimProxy = (cluster: Cluster, timing: Timing): string => {
  const sections = [
    globalSection(timing).filter((line) => !line.startsWith('  stats ')),
    defaultsSection(timing),
    [
      'frontend api',
      `  bind 127.0.0.1:${nodeLocalPort}`,
      `  bind ${nodeLocalProxyEndpoint.address}:${nodeLocalProxyEndpoint.port} transparent`,
      `  default_backend ${haproxyBackend}`,
    ],
    ...readyzBackends(cluster, timing, '/etc/haproxy/ca.crt'),
  ]

  return `${sections.map((lines) => lines.join('\n')).join('\n\n')}\n`
}
