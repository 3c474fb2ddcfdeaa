import { findEndpointInstance, findEndpointProxy } from '../doctor/live/balancers.js'
import {
  type DiscoveredComponent,
  type Discovery,
  findConfiguredProcess,
} from '../model/discovery.js'
import type { Timing } from '../model/timing.js'
import { toEtcdConfigValue } from '../render/etcd-flags.js'

/** Go's clients close a connection after 30 s of silence and a ping of 15 s. */
const http2 = { readIdleMs: 30_000, pingMs: 15_000 }
/** Stands for "no timeout", because JSON has no Infinity. */
const dayMs = 86_400_000

/**
 * Infers the timings of a discovered cluster. Where hosts differ, the slowest counts. Unset values
 * get their component's default.
 */
export const inferTiming = (discovery: Discovery): Timing => {
  const pickSlowest = (values: readonly (number | undefined)[], fallback: number): number => {
    const numbers = values.map((value) =>
      value === undefined || Number.isNaN(value) ? fallback : value,
    )
    return numbers.length === 0 ? fallback : Math.min(dayMs, Math.max(...numbers))
  }

  // Go durations are parsed to nanoseconds, hence the default of `unitsPerMs`.
  const readFlagMs = (
    component: DiscoveredComponent,
    name: string,
    fallback: number,
    unitsPerMs = 1e6,
  ): number => {
    const values = discovery.hosts
      .flatMap((host) => findConfiguredProcess(host, component) ?? [])
      .map(({ flags }) => flags[name])

    return pickSlowest(
      values.map((text) =>
        text === undefined ? undefined : Number(toEtcdConfigValue(name, text)) / unitsPerMs,
      ),
      fallback,
    )
  }

  const instances = discovery.hosts.flatMap((host) => findEndpointInstance(discovery, host) ?? [])
  const proxies = discovery.hosts.flatMap((host) => findEndpointProxy(discovery, host) ?? [])

  const createReader =
    <T>(items: readonly T[]) =>
    (key: keyof T, fallback: number) =>
      pickSlowest(
        items.map((item) => Number(item[key])),
        fallback,
      )

  const readVrrpCheck = createReader(instances.flatMap(({ checks }) => checks))
  const readProxy = createReader(proxies)
  const readBackendCheck = createReader(proxies.flatMap(({ check }) => check ?? []))

  const readManagerFlagMs = (name: string, fallback: number): number =>
    readFlagMs('kube-controller-manager', name, fallback)

  // Kubernetes 1.32 raised the default node-monitor-grace-period from 40 s to 50 s.
  const isBefore132 = /^v1\.(30|31)\./.test(discovery.api?.version ?? '')
  return {
    name: 'standard',
    vrrpAdvertMs: createReader(instances)('advertMs', 1000),
    vrrpCheck: {
      intervalMs: readVrrpCheck('intervalMs', 1000),
      timeoutMs: readVrrpCheck('timeoutMs', 1000),
      fall: readVrrpCheck('fall', 1),
      rise: readVrrpCheck('rise', 1),
      restartMs: 0,
    },
    backendCheck: {
      intervalMs: readBackendCheck('intervalMs', 2000),
      fastIntervalMs: readBackendCheck('fastIntervalMs', 2000),
      downIntervalMs: readBackendCheck('downIntervalMs', 2000),
      timeoutMs: readBackendCheck('timeoutMs', 2000),
      fall: readBackendCheck('fall', 3),
      rise: readBackendCheck('rise', 2),
      cutMs:
        proxies.length > 0 && proxies.every(({ closesSessions }) => closesSessions)
          ? 0
          : http2.readIdleMs + http2.pingMs,
    },
    connectMs: readProxy('connectMs', 5000),
    idleMs: readProxy('idleMs', dayMs),
    retries: readProxy('retries', 3),
    etcd: {
      heartbeatMs: readFlagMs('etcd', 'heartbeat-interval', 100, 1),
      electionMs: readFlagMs('etcd', 'election-timeout', 1000, 1),
      readyCheckMs: readFlagMs('kube-apiserver', 'etcd-readycheck-timeout', 2000),
      lookMs: 0,
      silentMs: 0,
    },
    lease: {
      durationMs: readManagerFlagMs('leader-elect-lease-duration', 15_000),
      renewMs: readManagerFlagMs('leader-elect-renew-deadline', 10_000),
      retryMs: readManagerFlagMs('leader-elect-retry-period', 2000),
    },
    node: {
      statusUpdateMs: 10_000,
      monitorGraceMs: readManagerFlagMs('node-monitor-grace-period', isBefore132 ? 40_000 : 50_000),
      monitorPeriodMs: readManagerFlagMs('node-monitor-period', 5000),
      leaseDurationMs: 40_000,
      tolerationMs: readFlagMs(
        'kube-apiserver',
        'default-unreachable-toleration-seconds',
        300_000,
        // The flag is in seconds.
        0.001,
      ),
    },
    http2,
    apiShutdownDelayMs: readFlagMs('kube-apiserver', 'shutdown-delay-duration', 0),
  }
}
