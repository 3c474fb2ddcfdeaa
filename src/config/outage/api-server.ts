// Formulas for how long clients are affected when an API server fails. Each returns an
// `OutageSpan`: the shortest and longest expected outage, and its cause. predict.ts combines
// them.

import type { Cluster, HostedControlPlane } from '../../model/cluster.js'
import {
  combineParallel,
  combineSequential,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../../model/outage-span.js'
import { getProxyKind } from '../../model/proxy.js'
import type { Timing } from '../../model/timing.js'

type BackendCheck = Pick<
  Timing['backendCheck'],
  'intervalMs' | 'fastIntervalMs' | 'timeoutMs' | 'fall'
>

/**
 * Time until haproxy detects a backend that does not respond (frozen, cut off, without power): up
 * to one interval until the next check, then `fall` checks that time out, with the shorter interval
 * between them (haproxy: inter, fastinter, fall, timeout check). The backend does not complete the
 * handshake, which haproxy limits to one interval.
 */
export const backendDetectMs = (timing: { backendCheck: BackendCheck }): OutageSpan => {
  const { intervalMs, fastIntervalMs, timeoutMs, fall } = timing.backendCheck
  const limitMs = Math.min(timeoutMs, intervalMs)
  const failingChecksMs = fall * limitMs + (fall - 1) * fastIntervalMs
  return span(
    failingChecksMs,
    intervalMs + failingChecksMs,
    `${fall} /readyz checks without a response in ${limitMs} ms`,
  )
}

/**
 * Time until haproxy detects a backend whose checks fail at once: its port is closed, or /readyz
 * responds with an error.
 */
export const backendFailedMs = ({ intervalMs, fastIntervalMs, fall }: BackendCheck): OutageSpan =>
  span(
    (fall - 1) * fastIntervalMs,
    intervalMs + (fall - 1) * fastIntervalMs,
    `${fall} failed checks`,
  )

/** Linux gives up a connection attempt after six retransmissions (tcp_syn_retries). */
const synRetriesMs = 127_000

/**
 * How long a proxy keeps a new connection waiting for a machine that does not respond, if it tries
 * that machine `attempts` times.
 */
export const connectWaitMs = (connectMs: number, attempts: number): OutageSpan => {
  const attemptMs = Math.min(connectMs, synRetriesMs)
  // Before it tries the same server again, haproxy pauses for the connect timeout, but for at most
  // a second.
  return span(
    0,
    attempts * attemptMs + (attempts - 1) * Math.min(attemptMs, 1000),
    'a connection waits for the connect timeout of the proxy',
  )
}

/** The default of --etcd-healthcheck-timeout. */
const healthCheckMs = 2000

/**
 * The API server runs, but its etcd does not respond. /readyz queries etcd twice in turn, for its
 * checks `etcd` and `etcd-readiness`. Each queries at most once per half of its time limit, and
 * otherwise returns the last result (k8s.io/apiserver, storagebackend/factory/etcd3.go).
 */
export const withoutEtcdMs = (timing: Timing): OutageSpan => {
  const { intervalMs, fastIntervalMs, timeoutMs, fall } = timing.backendCheck
  const { readyCheckMs } = timing.etcd

  // One check can get the result of a query before the failure. So can the next one, while the
  // query of another load balancer hangs.
  const firstFailingMs = readyCheckMs / 2 + 2 * intervalMs
  const failingMs =
    fall * Math.min(healthCheckMs + readyCheckMs, timeoutMs) + (fall - 1) * fastIntervalMs

  return span(
    Math.min(readyCheckMs, timeoutMs),
    firstFailingMs + failingMs,
    `/readyz fails after ${readyCheckMs} ms without a response from etcd`,
  )
}

/** Time that nft takes under CPU contention. */
export const nftStartMs = 150

/**
 * quorate adds health checks to the nginx that it installs. An observed cluster (built by another
 * tool) has none.
 */
export const proxyHasNoHealthChecks = (cluster: Cluster): boolean =>
  getProxyKind(cluster) === 'nginx' && cluster.observed !== undefined

/**
 * Adds nginx's overhead to `detection`, the time that haproxy would need: quorate starts curl for
 * each check, and then nft (guest/services/nginx-checks.pl).
 */
export const withChecksMs = (cluster: Cluster, detection: OutageSpan): OutageSpan =>
  getProxyKind(cluster) === 'nginx' && !cluster.observed
    ? combineSequential(
        detection,
        span(0, 2 * nftStartMs, 'the firewall rejects connections of nginx'),
      )
    : detection

/**
 * A server accepts connections and does not respond. The outage lasts until a proxy with health
 * checks detects it. Requests that it already has wait for the client's own timeout.
 */
export const unresponsiveServerMs = (cluster: Cluster, detection: OutageSpan): OutageSpan =>
  proxyHasNoHealthChecks(cluster)
    ? unboundedOutage('nginx sees only failed connections, not unanswered ones')
    : withChecksMs(cluster, detection)

/**
 * The etcd member of a stacked API server does not respond. The health gate rejects connections to
 * the API server, and the proxy tries the next one (render/api-health-gate.ts).
 */
export const apiGateMs = ({ etcd: { lookMs, silentMs } }: Timing): OutageSpan =>
  span(
    0,
    lookMs + silentMs + nftStartMs,
    `connections are rejected after ${silentMs} ms without a response from etcd`,
  )

/**
 * A killed process keeps its port open until the kernel has freed its memory. Connections accepted
 * in that time are closed at the end. Measured with API servers of 0.3 GB: 50 to 450 ms, longer
 * under CPU contention.
 */
const processExitMs = 450

/**
 * The API server exited and its port rejects connections. With redispatch, the proxy tries the next
 * server for the same client connection (measured: none of 200 failed), so only running requests
 * fail.
 */
export const backendRefusedMs = (timing: Timing): OutageSpan => {
  return span(
    0,
    processExitMs + timing.connectMs,
    'open connections are closed, new ones use the next server',
  )
}

/**
 * A proxy that cannot check /readyz uses a restarted server too early: the server listens before it
 * responds, and its share of connections waits. Measured with nginx: the last failure was 2.3 and
 * 8.5 s after the kill, with never more than 220 ms of failures in a row.
 */
export const usedTooEarlyMs = (): OutageSpan =>
  span(0, 30_000, 'nginx cannot probe /readyz, so it uses a restarted server before it is ready')

/**
 * Adds the restart of an API server to the `outage` of its exit. The new process listens before it
 * responds. If the proxy has not yet marked the server down, it takes as long to notice that as
 * with a frozen one. `unreadyMs` is the time for which /readyz has failed before the exit.
 */
export const withServerRestartMs = (
  cluster: Cluster,
  timing: Timing,
  outage: OutageSpan,
  unreadyMs = 0,
): OutageSpan => {
  if (proxyHasNoHealthChecks(cluster)) return combineParallel(outage, usedTooEarlyMs())

  const markedDownMs = withChecksMs(cluster, backendFailedMs(timing.backendCheck)).highMs
  if (markedDownMs <= unreadyMs + apiServerRestartMs().lowMs) return outage

  const { highMs } = withChecksMs(cluster, backendDetectMs(timing))
  const because = 'the kubelet can restart it between two checks, and it listens before it responds'
  return combineParallel(outage, span(0, highMs, because))
}

/**
 * A node of the host cluster of a hosted control plane is off or cut off. Proxies that check each
 * node stop using it like any other API server. An address of MetalLB has to move first (measured:
 * 6.9 s, and 0.4 s with a node port).
 */
export const hostNodeLostMs = (
  timing: Timing,
  hosted: HostedControlPlane | undefined,
): OutageSpan =>
  hosted?.service.type === 'LoadBalancer'
    ? span(0, 15_000, 'MetalLB in the host cluster moves the address')
    : backendDetectMs(timing)

/**
 * A planned stop: /readyz fails at once, and the port stays open for the shutdown delay. There is
 * no outage if the proxy detects the failure within that time; otherwise the outage is the
 * remaining detection time.
 */
export const apiServerStoppedMs = (timing: Timing): OutageSpan => {
  // The server responds with status 500, so no check times out.
  const detectionMs = backendFailedMs(timing.backendCheck).highMs
  if (detectionMs < timing.apiShutdownDelayMs) {
    return span(0, timing.connectMs, 'balancers stop using it before it closes its port')
  }

  return backendRefusedMs(timing)
}

/**
 * The only API server, until kubelet has restarted its container. The upper limit allows for a slow
 * disk.
 */
export const apiServerRestartMs = (): OutageSpan =>
  span(1000, 30_000, 'the kubelet restarts the only API server')

/**
 * An open connection to a machine that is off or cut off, from a Go client: the HTTP/2 ping detects
 * it (k8s.io/apimachinery, net/http.go).
 */
export const openConnectionMs = (timing: Pick<Timing, 'http2'>): OutageSpan =>
  span(
    timing.http2.pingMs,
    timing.http2.readIdleMs + timing.http2.pingMs,
    'HTTP/2 ping of the client',
  )

/**
 * Addresses behind the Service `kubernetes`: the lease of a dead API server expires after 15 s and
 * is checked every 10 s. Until then, its share of connections from pods fails or hangs
 * (k8s.io/kubernetes, controlplane/reconcilers/lease.go). No flag changes this. With a virtual IP,
 * the Service sends pods there instead (render/kubernetes-service.ts).
 */
export const kubernetesServiceMs = (): OutageSpan =>
  span(5000, 25_000, 'lease of 15 s behind the Service kubernetes')
