import { instanceOn, proxyOn } from '../doctor/live/balancers.js'
import { type DiscoveredProgram, type Discovery, programOf } from '../model/survey.js'
import type { Timing } from '../model/timing.js'
import { asEtcdField } from '../render/etcd-flags.js'

/** Go's clients close a connection after 30 s of silence and a ping of 15 s. */
const http2 = { readIdleMs: 30_000, pingMs: 15_000 }
/** Stands for "no timeout", because JSON has no Infinity. */
const dayMs = 86_400_000

/**
 * The timings of a surveyed cluster. Where hosts differ, the slowest counts. What nothing sets has
 * the default of its program.
 */
export const timingIn = (discovery: Discovery): Timing => {
  const slowest = (values: readonly (number | undefined)[], absent: number): number => {
    const known = values.map((value) =>
      value === undefined || Number.isNaN(value) ? absent : value,
    )
    return known.length === 0 ? absent : Math.min(dayMs, Math.max(...known))
  }

  const flag = (program: DiscoveredProgram, name: string, absent: number, perMs = 1e6): number => {
    const values = discovery.hosts
      .flatMap((host) => programOf(host, program) ?? [])
      .map(({ flags }) => flags[name])

    return slowest(
      values.map((text) =>
        text === undefined ? undefined : Number(asEtcdField(name, text)) / perMs,
      ),
      absent,
    )
  }

  const instances = discovery.hosts.flatMap((host) => instanceOn(discovery, host) ?? [])
  const proxies = discovery.hosts.flatMap((host) => proxyOn(discovery, host) ?? [])

  const of =
    <T>(all: readonly T[]) =>
    (key: keyof T, absent: number) =>
      slowest(
        all.map((one) => Number(one[key])),
        absent,
      )

  const [vrrp, proxy, backend] = [
    of(instances.flatMap(({ checks }) => checks)),
    of(proxies),
    of(proxies.flatMap(({ check }) => check ?? [])),
  ]

  const manager = (name: string, absent: number): number =>
    flag('kube-controller-manager', name, absent)

  const isBefore132 = /^v1\.(30|31)\./.test(discovery.api?.version ?? '')
  return {
    name: 'standard',
    vrrpAdvertMs: of(instances)('advertMs', 1000),
    vrrpCheck: {
      intervalMs: vrrp('intervalMs', 1000),
      timeoutMs: vrrp('timeoutMs', 1000),
      fall: vrrp('fall', 1),
      rise: vrrp('rise', 1),
      restartMs: 0,
    },
    backendCheck: {
      intervalMs: backend('intervalMs', 2000),
      fastIntervalMs: backend('fastIntervalMs', 2000),
      downIntervalMs: backend('downIntervalMs', 2000),
      timeoutMs: backend('timeoutMs', 2000),
      fall: backend('fall', 3),
      rise: backend('rise', 2),
      cutMs:
        proxies.length > 0 && proxies.every((one) => one.closesSessions)
          ? 0
          : http2.readIdleMs + http2.pingMs,
    },
    connectMs: proxy('connectMs', 5000),
    idleMs: proxy('idleMs', dayMs),
    retries: proxy('retries', 3),
    etcd: {
      heartbeatMs: flag('etcd', 'heartbeat-interval', 100, 1),
      electionMs: flag('etcd', 'election-timeout', 1000, 1),
      readyCheckMs: flag('kube-apiserver', 'etcd-readycheck-timeout', 2000),
      lookMs: 0,
      silentMs: 0,
    },
    lease: {
      durationMs: manager('leader-elect-lease-duration', 15_000),
      renewMs: manager('leader-elect-renew-deadline', 10_000),
      retryMs: manager('leader-elect-retry-period', 2000),
    },
    node: {
      statusUpdateMs: 10_000,
      monitorGraceMs: manager('node-monitor-grace-period', isBefore132 ? 40_000 : 50_000),
      monitorPeriodMs: manager('node-monitor-period', 5000),
      leaseDurationMs: 40_000,
      tolerationMs: flag(
        'kube-apiserver',
        'default-unreachable-toleration-seconds',
        300_000,
        0.001,
      ),
    },
    http2,
    apiShutdownDelayMs: flag('kube-apiserver', 'shutdown-delay-duration', 0),
  }
}
