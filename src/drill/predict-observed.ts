// Adjusts the outage predictions of predict.ts for an observed cluster: one that quorate did not
// build. Such a cluster lacks quorate's safeguards, such as the health gate that rejects
// connections to an API server whose local etcd member is down.

import { backendDetectMs, usedTooEarlyMs, withoutEtcdMs } from '../config/outage/api-server.js'
import { etcdElectionMs } from '../config/outage/etcd.js'
import { type Cluster, getTopology, hasVirtualIp } from '../model/cluster.js'
import type { Observation, ObservedFinding } from '../model/observation.js'
import {
  combineParallel,
  combineSequential,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../model/outage-span.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { FaultSpec, PredictionKey } from './faults/fault.js'
import { faultTable } from './faults/table.js'

/** With stacked etcd and no health gate, these losses leave an API server running without etcd. */
const etcdMemberLosses: readonly PredictionKey[] = [
  'etcd-leader-lost',
  'etcd-leader-stuck',
  'etcd-leader-stopped',
  'etcd-follower-lost',
]

const cutsApiServerFromEtcd = (key: PredictionKey, cluster: Cluster): boolean =>
  key === 'api-server-without-store' ||
  (etcdMemberLosses.includes(key) && getTopology(cluster) === 'stacked')

/**
 * Whether `spec` exposes the same misconfiguration as the fault that a `doctor` rule names. That is
 * true of faults with the same kind of loss, such as a partition instead of a power loss.
 */
const isEquivalentFault = (spec: FaultSpec, faultId: string, cluster: Cluster): boolean => {
  if (faultId === spec.id) return true

  const key = faultTable.find(({ id }) => id === faultId)?.predicted
  if (key === undefined || key === 'nothing' || key === 'vrrp-killed' || key === 'vrrp-split') {
    return false
  }
  if (key === spec.predicted) return true
  if (spec.predicted === 'zone-lost') return key === 'control-plane-lost' || key === 'holder-lost'

  // To a proxy, an API server without etcd looks like a frozen one.
  return key === 'api-server-frozen' && cutsApiServerFromEtcd(spec.predicted, cluster)
}

/** The `doctor` findings that describe how this fault affects the API. */
export const listFaultFindings = (spec: FaultSpec, cluster: Cluster): ObservedFinding[] => {
  if (spec.control) return []

  const findings = cluster.observed?.findings ?? []
  return findings.filter(({ faults }) =>
    faults.some((faultId) => isEquivalentFault(spec, faultId, cluster)),
  )
}

const listFindingOutages = (spec: FaultSpec, cluster: Cluster): OutageSpan[] =>
  listFaultFindings(spec, cluster).flatMap(({ rule, outageMs = {} }) =>
    Object.entries(outageMs)
      .filter(([faultId]) => isEquivalentFault(spec, faultId, cluster))
      .map(([, ms]) =>
        span(0, ms ?? Number.POSITIVE_INFINITY, `the finding ${rule} of quorate doctor`),
      ),
  )

/**
 * If a container exits a second time within ten minutes, the kubelet backs off for 10 s, then 20 s.
 * The API server on the member's machine then needs a few more seconds.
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
const listProxyDelays = (
  { id, predicted: key }: FaultSpec,
  cluster: Cluster,
  { timing, machines }: Observation,
): OutageSpan[] => {
  const serverExits = key === 'api-server-killed' || key === 'api-server-stopped'
  const losesMachine = ['control-plane-lost', 'control-plane-stopped', 'zone-lost'].includes(key)
  const losesEtcd = cutsApiServerFromEtcd(key, cluster)
  const affectsApiServer = serverExits || losesMachine || losesEtcd || key === 'api-server-frozen'
  if (!affectsApiServer) return []
  if (!hasVirtualIp(cluster)) return [unknownBalancer]

  const checksReadiness = Object.values(machines).every(
    ({ proxy }) => !proxy || proxy.check === 'http' || proxy.check === 'custom',
  )
  if (id === 'large-packets-lost' && !checksReadiness) {
    return [unboundedOutage("the proxy's health check needs only small packets")]
  }
  if (serverExits && !checksReadiness) return [backendDetectMs(timing), usedTooEarlyMs()]
  if (!losesEtcd) return [backendDetectMs(timing)]

  if (!checksReadiness) {
    return [
      unboundedOutage(
        'the proxy does not query /readyz, so it keeps using an API server without etcd',
      ),
    ]
  }

  return [combineSequential(withoutEtcdMs(timing), etcdElectionMs(timing))]
}

/**
 * Predicts the outage of an observed cluster. Starts from `managedOutage`, the prediction for a
 * cluster that quorate built with the same timing, and accounts for missing safeguards and for the
 * `doctor` findings.
 */
export const predictObservedOutage = (
  managedOutage: OutageSpan,
  spec: FaultSpec,
  cluster: Cluster,
  observed: Observation,
): OutageSpan => {
  const key = spec.predicted
  if (spec.control) return managedOutage

  const outages = [
    ...listFindingOutages(spec, cluster),
    managedOutage,
    ...listProxyDelays(spec, cluster, observed),
  ]
  if (key === 'proxy-killed') outages.push(serviceRestart)

  const manager = getVipManager(cluster)
  if (manager && (key === 'vrrp-killed' || key === 'vrrp-split')) {
    // A restarting manager removes the address before a standby has noticed that it was gone.
    outages.push(manager.outages.holderLost(observed.timing, 2))
  }

  const worstOutage = combineParallel(...outages)

  // A killed etcd member is restarted, which ends an otherwise unbounded outage.
  const isRestarted =
    spec.mechanism.kind === 'script' &&
    spec.mechanism.script === 'kill-process' &&
    etcdMemberLosses.includes(key)

  return isRestarted && !Number.isFinite(worstOutage.highMs) ? podRestart : worstOutage
}
