import { backendDetectMs, usedTooEarlyMs, withoutStoreMs } from '../config/outage/api-server.js'
import { etcdElectionMs } from '../config/outage/etcd.js'
import { type Cluster, getTopology, hasVirtualIp } from '../model/cluster.js'
import type { Observation, ObservedFinding } from '../model/observation.js'
import { inTurn, type Span, slowestOf, span, unbounded } from '../model/span.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { FaultSpec, PredictionKey } from './faults/fault.js'
import { faultTable } from './faults/table.js'

/** With stacked etcd and no health gate, these leave an API server running without its store. */
const ofMember: readonly PredictionKey[] = [
  'etcd-leader-lost',
  'etcd-leader-stuck',
  'etcd-leader-stopped',
  'etcd-follower-lost',
]

const losesStore = (key: PredictionKey, cluster: Cluster): boolean =>
  key === 'api-server-without-store' ||
  (ofMember.includes(key) && getTopology(cluster) === 'stacked')

/**
 * A rule of `doctor` names one fault. Others with the same kind of loss show the mistake too, for
 * example a cut in place of a power loss.
 */
const shows = (spec: FaultSpec, named: string, cluster: Cluster): boolean => {
  const key = faultTable.find(({ id }) => id === named)?.predicted
  if (named === spec.id) return true
  if (key === undefined || key === 'nothing' || key === 'vrrp-killed' || key === 'vrrp-split') {
    return false
  }

  // To a proxy, a server without its store is one that does not respond.
  return (
    key === spec.predicted || (key === 'api-server-frozen' && losesStore(spec.predicted, cluster))
  )
}

/** The findings of `doctor` that say what this fault does to the API. */
export const findingsFor = (spec: FaultSpec, cluster: Cluster): ObservedFinding[] =>
  spec.control
    ? []
    : (cluster.observed?.findings ?? []).filter(({ faults }) =>
        faults.some((named) => shows(spec, named, cluster)),
      )

const spansOf = (spec: FaultSpec, cluster: Cluster): Span[] =>
  findingsFor(spec, cluster).flatMap(({ rule, outageMs = {} }) =>
    Object.entries(outageMs).flatMap(([named, ms]) =>
      shows(spec, named, cluster)
        ? [span(0, ms ?? Number.POSITIVE_INFINITY, `the finding ${rule} of quorate doctor`)]
        : [],
    ),
  )

/**
 * After a second end within ten minutes, kubelet waits 10 s, then 20 s. The API server beside a
 * member then needs some seconds, too.
 */
const podRestart = span(0, 45_000, 'kubelet restarts the pod')
/**
 * RestartSec is 100 ms by default. Without socket activation, connections are refused until the
 * proxy has read its files.
 */
const serviceRestart = span(0, 3000, 'refused until the proxy has restarted')
const unknownBalancer = span(0, 60_000, 'the health checks of the balancer are not known')

/**
 * What the proxies add to the outage, because they lack quorate's health gate, retries or check of
 * /readyz.
 */
const proxyDelay = (
  { id, predicted: key }: FaultSpec,
  cluster: Cluster,
  { timing, machines }: Observation,
): Span[] => {
  const checks = Object.values(machines).flatMap(({ proxy }) => (proxy ? [proxy.check] : []))
  const isEnded = key === 'api-server-killed' || key === 'api-server-stopped'
  const isGone = key === 'control-plane-lost' || key === 'control-plane-stopped'
  if (!isEnded && !isGone && key !== 'api-server-frozen' && !losesStore(key, cluster)) return []
  if (!hasVirtualIp(cluster)) return [unknownBalancer]

  const asksServer = checks.every((check) => check === 'http' || check === 'custom')
  if (id === 'large-packets-lost' && !asksServer) {
    return [unbounded('the check of the proxy needs only small packets')]
  }
  if (isEnded) return [backendDetectMs(timing), ...(asksServer ? [] : [usedTooEarlyMs()])]
  if (!losesStore(key, cluster)) return [backendDetectMs(timing)]
  if (!asksServer) {
    return [
      unbounded('the proxy does not ask /readyz, so it keeps using an API server without etcd'),
    ]
  }

  return [inTurn(withoutStoreMs(timing), etcdElectionMs(timing))]
}

/**
 * Corrects the prediction for a cluster of quorate's design with the same timing, by what an
 * observed cluster lacks and by its findings.
 */
export const observedSpan = (
  usual: Span,
  spec: FaultSpec,
  cluster: Cluster,
  observed: Observation,
): Span => {
  const key = spec.predicted
  if (spec.control) return usual

  const manager = getVipManager(cluster)
  const found = slowestOf(
    ...spansOf(spec, cluster),
    usual,
    ...proxyDelay(spec, cluster, observed),
    ...(key === 'proxy-killed' ? [serviceRestart] : []),
    // A program that starts again removes the address before a standby has missed it.
    ...(manager && (key === 'vrrp-killed' || key === 'vrrp-split')
      ? [manager.outages.holderLost(observed.timing, 2)]
      : []),
  )

  const isRestarted =
    spec.mechanism.kind === 'script' &&
    spec.mechanism.script === 'kill-process' &&
    ofMember.includes(key)

  return isRestarted && !Number.isFinite(found.highMs) ? podRestart : found
}
