import type { DrillReport, FaultReport } from '../drill/report/drill-report.js'
import { recoveredBeforeRevert } from '../drill/report/verdict.js'
import type { KnownOutage } from './advice.js'

/** The ids of the faults that take down a whole control plane or balancer without warning. */
export const machineLossFaultIds = /^(control-plane|holder)-(power|isolated|freeze)$/
export const machineRebootFaultIds = /^(control-plane|holder)-reboot$/

/**
 * The time from the first to the last failed request, in the worst repetition. Infinite if the API
 * did not recover until the fault was reverted. Undefined without a valid measurement.
 */
const getOutageMs = (fault: FaultReport): number | undefined => {
  const probe = fault.measured.find((result) => result.probe === fault.predicted.probe)
  if (!probe || fault.verdict === 'not-evaluated' || !fault.effectProof.proven) return undefined

  return recoveredBeforeRevert(fault, probe)
    ? Math.max(probe.spanMs, ...fault.repeats.map(({ spanMs }) => spanMs))
    : Number.POSITIVE_INFINITY
}

/**
 * Finds the longest outage that a drill measured for the matching faults. Undefined for a cluster
 * that cannot fail over because it has one control plane or fewer than three etcd members.
 */
export const findWorstMeasuredOutage = (
  { faults, cluster, startedAt }: DrillReport,
  faultIds: RegExp,
): KnownOutage | undefined => {
  const countMachines = (role: 'control-plane' | 'etcd'): number =>
    cluster.machines.filter(({ roles }) => roles.includes(role)).length

  if (countMachines('control-plane') < 2 || [1, 2].includes(countMachines('etcd'))) return undefined

  const [worst] = faults
    .filter(({ id }) => faultIds.test(id))
    .map((fault) => ({ fault: fault.id, ms: getOutageMs(fault) ?? -1 }))
    .filter(({ ms }) => ms >= 0)
    .sort((a, b) => (a.ms > b.ms ? -1 : 1))
  if (!worst) return undefined

  return {
    ms: Number.isFinite(worst.ms) ? worst.ms : null,
    source: 'drill',
    fault: worst.fault,
    at: startedAt,
  }
}
