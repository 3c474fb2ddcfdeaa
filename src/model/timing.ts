/**
 * All timings that determine the length of an outage. One profile sets all of them, so that this
 * order is guaranteed: balancer detection and virtual-IP move < leader lease < node grace period.
 * The first two are independent of each other, because the check that moves the address tests only
 * the proxy.
 */
export interface Timing {
  name: 'fast' | 'standard' | 'wide-area'
  /** VRRP advert interval. The virtual IP moves after 3 missed adverts plus the skew time. */
  vrrpAdvertMs: number
  /**
   * keepalived's check of its own proxy. A proxy that was not stopped on purpose has `restartMs` to
   * listen again.
   */
  vrrpCheck: {
    intervalMs: number
    timeoutMs: number
    fall: number
    rise: number
    restartMs: number
  }
  /** The proxy's check of each API server. */
  backendCheck: {
    intervalMs: number
    fastIntervalMs: number
    downIntervalMs: number
    timeoutMs: number
    fall: number
    rise: number
    /**
     * haproxy only: if a server is down but still accepts connections, its sessions are closed
     * after this time.
     */
    cutMs: number
  }
  connectMs: number
  /** Client and server idle timeout of a proxied connection. */
  idleMs: number
  retries: number
  etcd: {
    heartbeatMs: number
    electionMs: number
    /**
     * The API server's /readyz fails after this time without a response from etcd. The failed
     * checks that mark a server as down must together take longer than an election; otherwise every
     * election would remove all servers from the balancers.
     */
    readyCheckMs: number
    /** The interval at which each control plane probes its own etcd member. */
    lookMs: number
    /**
     * If that member is unresponsive for this long, a health gate rejects connections to the API
     * server beside it (render/api-health-gate.ts).
     */
    silentMs: number
  }
  /** Leader election of kube-controller-manager and kube-scheduler. */
  lease: { durationMs: number; renewMs: number; retryMs: number }
  /** How fast Kubernetes notices a dead node and evicts its pods. */
  node: {
    statusUpdateMs: number
    monitorGraceMs: number
    monitorPeriodMs: number
    leaseDurationMs: number
    tolerationMs: number
  }
  /**
   * HTTP/2 health ping of Go clients: HTTP2_READ_IDLE_TIMEOUT_SECONDS and
   * HTTP2_PING_TIMEOUT_SECONDS.
   */
  http2: { readIdleMs: number; pingMs: number }
  /**
   * --shutdown-delay-duration of the API server: it continues to serve after /readyz has failed.
   */
  apiShutdownDelayMs: number
}
