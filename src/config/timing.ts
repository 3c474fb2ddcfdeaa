// The timing profiles that spec.timing selects: health check intervals, election timeouts and lease
// durations. model/timing.ts documents each field.

import type { Cluster, TimingName } from '../model/cluster.js'
import { getProxyKind } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { getVipManager } from '../virtual-ip/managers.js'

const fast: Timing = {
  name: 'fast',
  vrrpAdvertMs: 100,
  vrrpCheck: { intervalMs: 250, timeoutMs: 250, fall: 2, rise: 2, restartMs: 600 },
  backendCheck: {
    // The time that a busy API server may take for a handshake; haproxy limits the handshake to
    // this interval. If a working server is marked down, all connections through it are closed, and
    // their reconnects slow down the others.
    intervalMs: 500,
    fastIntervalMs: 50,
    downIntervalMs: 300,
    timeoutMs: 800,
    fall: 2,
    rise: 2,
    cutMs: 3000,
  },
  connectMs: 200,
  idleMs: 3_600_000,
  retries: 2,
  // readyCheckMs is not shorter than an election: until it is over, no API server can reach etcd,
  // and those that recover in a moment must not be marked down. With 300 ms this happened, and all
  // traffic went to the server whose member was frozen.
  etcd: { heartbeatMs: 50, electionMs: 500, readyCheckMs: 500, lookMs: 100, silentMs: 300 },
  // A leader that cannot renew its lease exits. With less time, or more frequent renewals, a slow
  // disk is enough for that.
  lease: { durationMs: 10_000, renewMs: 8000, retryMs: 1000 },
  // Workers tolerate ten seconds without the endpoint: 2.5 s since the last renewal, the outage,
  // and the pause before the next attempt.
  node: {
    statusUpdateMs: 4000,
    monitorGraceMs: 18_000,
    monitorPeriodMs: 500,
    leaseDurationMs: 10_000,
    tolerationMs: 30_000,
  },
  http2: { readIdleMs: 5000, pingMs: 3000 },
  apiShutdownDelayMs: 2000,
}

const standard: Timing = {
  ...fast,
  name: 'standard',
  vrrpAdvertMs: 300,
  vrrpCheck: { intervalMs: 1000, timeoutMs: 1000, fall: 2, rise: 2, restartMs: 600 },
  backendCheck: {
    ...fast.backendCheck,
    intervalMs: 1000,
    fastIntervalMs: 250,
    downIntervalMs: 500,
    timeoutMs: 1500,
    cutMs: 5000,
  },
  connectMs: 500,
  etcd: { heartbeatMs: 100, electionMs: 1000, readyCheckMs: 1000, lookMs: 200, silentMs: 600 },
  lease: { durationMs: 10_000, renewMs: 7000, retryMs: 2000 },
  node: { ...fast.node, statusUpdateMs: 10_000, tolerationMs: 60_000 },
  http2: { readIdleMs: 5000, pingMs: 5000 },
  apiShutdownDelayMs: 5000,
}

/** The Kubernetes default of --node-monitor-grace-period. */
const defaultGraceMs = 50_000

const wideArea: Timing = {
  ...standard,
  name: 'wide-area',
  vrrpAdvertMs: 1000,
  vrrpCheck: { intervalMs: 2000, timeoutMs: 2000, fall: 3, rise: 2, restartMs: 600 },
  backendCheck: {
    ...standard.backendCheck,
    intervalMs: 2000,
    fastIntervalMs: 500,
    downIntervalMs: 1000,
    timeoutMs: 4000,
    cutMs: 10_000,
  },
  connectMs: 2000,
  etcd: { heartbeatMs: 300, electionMs: 3000, readyCheckMs: 3000, lookMs: 500, silentMs: 1500 },
  lease: { durationMs: 15_000, renewMs: 10_000, retryMs: 2000 },
  node: { ...standard.node, monitorGraceMs: defaultGraceMs, leaseDurationMs: 40_000 },
  http2: { readIdleMs: 30_000, pingMs: 15_000 },
  apiShutdownDelayMs: 10_000,
}

export const timings: Readonly<Record<TimingName, Timing>> = {
  fast,
  standard,
  'wide-area': wideArea,
}

/**
 * With node-local balancers, every node checks every API server. The interval is four times longer,
 * so that a hundred nodes do not overload them.
 */
const nodeLocalIntervalFactor = 4

/** Predictions and checks follow the user's flags for etcd's elections. */
const withEtcdFlags = (timing: Timing, flags: Record<string, string> = {}): Timing => {
  const heartbeat = Number(flags['heartbeat-interval'])
  const election = Number(flags['election-timeout'])
  if (!heartbeat && !election) return timing

  const { heartbeatMs, electionMs, readyCheckMs } = timing.etcd
  const etcd = {
    ...timing.etcd,
    heartbeatMs: heartbeat || heartbeatMs,
    electionMs: election || electionMs,
    readyCheckMs: Math.max(readyCheckMs, election || 0),
  }

  return { ...timing, etcd }
}

type TimingInput = Pick<Cluster, 'timing' | 'balancer' | 'observed'> &
  Partial<Pick<Cluster, 'etcd' | 'machines' | 'hosted'>>

/**
 * Whether nodes are known to reach another API server within a fraction of their grace period,
 * whatever has failed.
 */
const failsOverQuickly = (
  { balancer, machines = [], hosted }: TimingInput,
  timing: Timing,
): boolean => {
  if (hosted || getProxyKind({ balancer }) !== 'haproxy') return false

  const count = machines.filter(({ roles }) => roles.includes('balancer')).length
  const moveMs =
    count > 1 ? getVipManager({ balancer })?.outages.holderLost(timing, count).highMs : undefined
  return (
    balancer === 'node-local' || (moveMs !== undefined && moveMs < timing.node.monitorGraceMs / 4)
  )
}

/**
 * Lengthens the node grace period unless failover is fast. If nodes that only wait for a balancer
 * were marked NotReady, all pods would leave their Services at once.
 */
const withSafeGrace = (cluster: TimingInput, timing: Timing): Timing =>
  timing.name === 'fast' || failsOverQuickly(cluster, timing)
    ? timing
    : { ...timing, node: { ...timing.node, monitorGraceMs: defaultGraceMs } }

/** All timings of a cluster, from the profile in its file. */
export const getTiming = (cluster: TimingInput): Timing => {
  if (cluster.observed) return cluster.observed.timing

  const timing = withSafeGrace(
    cluster,
    withEtcdFlags(timings[cluster.timing], cluster.etcd?.extraArgs),
  )
  if (cluster.balancer !== 'node-local') return timing

  return {
    ...timing,
    backendCheck: {
      ...timing.backendCheck,
      intervalMs: timing.backendCheck.intervalMs * nodeLocalIntervalFactor,
    },
  }
}
