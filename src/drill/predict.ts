// Predicts the outage that each fault should cause. An unbounded outage lasts until the revert.

import { hasColocatedBalancer, predictFailure } from '../config/outage/predict.js'
import { holderDeafMs, managerLostMs } from '../config/outage/virtual-ip.js'
import { seriousOutageMs } from '../doctor/finding.js'
import { fastFailoverMs, getActiveProbeTiming } from '../features/fast-failover/model.js'
import { type Cluster, etcdMachines, hasEtcdPod, workers } from '../model/cluster.js'
import {
  combineParallel,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../model/outage-span.js'
import { prefersDnsOnWorkers } from '../render/coredns-scheduling.js'
import type { FaultSpec, PredictionKey } from './faults/fault.js'
import { isMachineLoss } from './faults/machine-loss.js'
import { predictObservedOutage } from './predict-observed.js'
import type { Prediction } from './report/drill-report.js'

/**
 * The time for the machines to boot, the etcd members to connect and the API servers to start. It
 * does not depend on the timing profile. Measured on two cores: 20 to 40 s.
 */
const coldStart = span(10_000, 120_000, 'all machines boot and connect to each other, in any order')

const podsUnaffected = noOutage(
  'the API is gone until the revert; running pods and the rules for Services do not need it',
)

/**
 * Requests to the test pods and to CoreDNS after a worker has lost power. Fast failover needs their
 * replicas on another node. A worker with more roles can take the API or the controllers with it.
 */
const predictLostWorker = (cluster: Cluster): OutageSpan => {
  const probeTiming = getActiveProbeTiming(cluster)
  const hasSpareReplicas = workers(cluster).length > 1 && cluster.dns.replicas > 1
  const areDedicated = workers(cluster).every(({ roles }) => roles.length === 1)

  return probeTiming && hasSpareReplicas && areDedicated
    ? fastFailoverMs(probeTiming)
    : unboundedOutage('the grace period of the node can outlast the fault')
}

/** Adds the faults that only a drill has to the kinds of `predictFailure`. */
const predictOutage = (key: PredictionKey, cluster: Cluster): OutageSpan => {
  switch (key) {
    case 'nothing':
      return noOutage('new connections are not affected')
    case 'servers-cut':
      return podsUnaffected
    case 'worker-lost':
      return predictLostWorker(cluster)
    case 'cold-start':
      return coldStart
    case 'pods-without-api':
      return workers(cluster).some((worker) => worker.roles.includes('control-plane'))
        ? unboundedOutage(
            'pods on the control planes are lost too, and without the API they stay in their Services',
          )
        : podsUnaffected
    case 'dns-without-api':
      return prefersDnsOnWorkers(cluster)
        ? noOutage('CoreDNS runs on workers')
        : unboundedOutage('CoreDNS may run on a control plane')
    case 'overload':
      return unboundedOutage(
        'responses may be slow until the revert, but connections must be accepted',
      )
    case 'probe-path-cut':
      return unboundedOutage(
        'the clients of the drill have no other route; other clients are not affected',
      )
    case 'unbounded':
      return unboundedOutage('there is no replacement')
    default:
      return predictFailure(key, cluster)
  }
}

const formatFormula = ({ lowMs, highMs, because }: OutageSpan): string => {
  const hasRange = highMs !== 0 && Number.isFinite(highMs)
  return hasRange ? `${lowMs} to ${highMs} ms: ${because}` : because
}

/** Returns null for an unbounded outage, because JSON has no Infinity. */
const getUpperBoundMs = ({ highMs }: OutageSpan): number | null =>
  Number.isFinite(highMs) ? highMs : null

const toPrediction = (outage: OutageSpan, probe = 'new connection'): Prediction => ({
  probe,
  worstMs: getUpperBoundMs(outage),
  formula: formatFormula(outage),
})

/**
 * Predicts the longest outage that a probe sees after one kind of loss, from the cluster file
 * alone.
 */
export const predict = (key: PredictionKey, cluster: Cluster, probe?: string): Prediction =>
  toPrediction(predictOutage(key, cluster), probe)

/** How many separate outages a fault can cause, and why. Undefined if it causes at most one. */
const findSeparateOutages = (
  { id, predicted }: FaultSpec,
  cluster: Cluster,
): { outages: number; because: string } | undefined => {
  // When only large packets are dropped, an etcd leader loses each follower at the first large entry
  // that it sends there. That follower's API server then fails, until a majority elects a new leader.
  const memberCount = etcdMachines(cluster).filter(hasEtcdPod).length
  if (id === 'large-packets-lost' && memberCount >= 3) {
    const because = 'an etcd leader loses its followers one by one'
    return { outages: Math.floor(memberCount / 2) + 1, because }
  }

  // The kubelet delays a shutdown until its pods have ended. Only then does systemd stop services.
  const mayRebootHolder = predicted === 'holder-stopped' || predicted === 'control-plane-stopped'
  if (mayRebootHolder && hasColocatedBalancer(cluster)) {
    return { outages: 2, because: 'the API server stops before the virtual IP moves' }
  }

  return undefined
}

const withRepeatedOutages = (
  prediction: Prediction,
  spec: FaultSpec,
  cluster: Cluster,
): Prediction => {
  const separateOutages = findSeparateOutages(spec, cluster)
  if (!separateOutages) return prediction

  const { outages, because } = separateOutages
  return {
    ...prediction,
    outages,
    formula: `${prediction.formula}; up to ${outages} times, because ${because}`,
  }
}

/**
 * The prediction for an observed cluster includes its misconfigurations, so an outage within the
 * prediction can still be too long. `seriousMs` is the threshold for that.
 */
const predictMainProbe = (spec: FaultSpec, cluster: Cluster): Prediction => {
  const { predicted, expects } = spec
  // A partition between two etcd members also separates the balancers on their machines.
  const cutsBalancers =
    spec.victim === 'etcd leader and a follower' &&
    etcdMachines(cluster).filter(({ roles }) => roles.includes('balancer')).length > 1

  // A balancer that receives nothing from its peers also takes the virtual IP.
  const deafensBalancer = spec.id === 'control-plane-deaf' && hasColocatedBalancer(cluster)
  const managedOutage = combineParallel(
    predictOutage(predicted, cluster),
    ...(cutsBalancers ? [managerLostMs(cluster, 'pair-cut')] : []),
    ...(deafensBalancer ? [holderDeafMs(cluster)] : []),
  )

  const { observed } = cluster
  const outage = observed
    ? predictObservedOutage(managedOutage, spec, cluster, observed)
    : managedOutage
  const prediction = toPrediction(outage, expects.headline)

  return {
    ...withRepeatedOutages(prediction, spec, cluster),
    ...(predicted === 'vrrp-split' ? { repeats: true as const } : {}),
    ...(observed ? { seriousMs: seriousOutageMs } : {}),
  }
}

/** A worker with more roles takes them with it, as a zone does. */
const withWorkerRoles = (spec: FaultSpec, cluster: Cluster): FaultSpec => {
  const losesWorker = spec.victim === 'worker' && isMachineLoss(spec)
  const hasMoreRoles = workers(cluster).some(({ roles }) => roles.length > 1)

  return losesWorker && hasMoreRoles ? { ...spec, predicted: 'zone-lost' } : spec
}

/**
 * Predicts the outage of a fault's main probe (`headline`) and the outage limits of its other
 * probes (`budgets`). The drill compares its measurements with them.
 */
export const predictFault = (
  spec: FaultSpec,
  cluster: Cluster,
  { dnsOnControlPlane = false } = {},
): { headline: Prediction; budgets: Record<string, number | null> } => {
  const getLimitMs = (key: PredictionKey): number | null =>
    key === 'dns-without-api' && dnsOnControlPlane
      ? null
      : getUpperBoundMs(predictOutage(key, cluster))

  const limits = Object.entries(spec.expects.also ?? {}).map(([probe, key]) => [
    probe,
    getLimitMs(key),
  ])

  return {
    headline: predictMainProbe(withWorkerRoles(spec, cluster), cluster),
    budgets: Object.fromEntries(limits),
  }
}
