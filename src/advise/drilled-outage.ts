import type { DrillReport, FaultReport } from '../drill/report/drill-report.js'
import { returnedInTime } from '../drill/report/verdict.js'
import type { KnownOutage } from './advice.js'

/**
 * The faults of a drill that take a whole control plane or balancer away, without and with notice.
 */
export const lossOfMachine = /^(control-plane|holder)-(power|isolated|freeze)$/
export const rebootOfMachine = /^(control-plane|holder)-reboot$/

/** From the first to the last failed request, in the worst repetition. */
const outageMs = (fault: FaultReport): number | undefined => {
  const probe = fault.measured.find((one) => one.probe === fault.predicted.probe)
  if (!probe || fault.verdict === 'not-evaluated' || !fault.effectProof.proven) return undefined

  return returnedInTime(fault, probe)
    ? Math.max(probe.spanMs, ...fault.repeats.map(({ spanMs }) => spanMs))
    : Number.POSITIVE_INFINITY
}

/**
 * The longest outage that a drill measured for such faults. A cluster with fewer than three etcd
 * members shows no failover.
 */
export const drilledOutage = (
  { faults, cluster, startedAt }: DrillReport,
  ids: RegExp,
): KnownOutage | undefined => {
  const count = (role: 'control-plane' | 'etcd'): number =>
    cluster.machines.filter(({ roles }) => roles.includes(role)).length

  if (count('control-plane') < 2 || [1, 2].includes(count('etcd'))) return undefined

  const [worst] = faults
    .filter(({ id }) => ids.test(id))
    .map((fault) => ({ fault: fault.id, ms: outageMs(fault) ?? -1 }))
    .filter(({ ms }) => ms >= 0)
    .sort((a, b) => (a.ms > b.ms ? -1 : 1))

  return (
    worst && {
      ms: Number.isFinite(worst.ms) ? worst.ms : null,
      source: 'drill',
      fault: worst.fault,
      at: startedAt,
    }
  )
}
