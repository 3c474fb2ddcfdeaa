import { monotonicMs } from '../base/clock.js'
import type { FaultSpec } from '../faults/fault.js'
import type { MachineSpec } from '../model/cluster.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultRecord, PlannedFault } from './record.js'

const defaultRedundancyMs = 120_000

/** The record of a fault before it starts. */
export const newRecord = (
  environment: DrillEnvironment,
  spec: FaultSpec,
  planned: PlannedFault,
  victims: readonly MachineSpec[],
): FaultRecord => {
  const none = { proven: false, says: 'not reached' }
  const { splitIsTheFault, oneHolder, noHolder, apiLost, slow, claimSeen, redundancyMs: limitMs = defaultRedundancyMs } = spec.expects
  const meetsBalancer = victims.some(({ roles }) => roles.includes('balancer'))
  const holderStays = spec.expects.holderStays && !(spec.category === 'machine' && meetsBalancer)
  // With a manager that allows two holders, a balancer that is cut off from the others is one of them.
  const cutsBalancer = spec.category === 'network' && spec.victim.startsWith('etcd leader') && meetsBalancer && !oneHolder
  return {
    v: 1,
    state: 'open',
    planned,
    at: new Date().toISOString(),
    victims: victims.map((one) => one.name),
    domains: spec.lost(victims, environment.cluster),
    budgets: environment.predict(spec).budgets,
    moments: { plannedMs: monotonicMs() },
    effectProof: none,
    undoProof: none,
    ...(holderStays ? { holderStays } : {}),
    ...(splitIsTheFault || cutsBalancer ? { splitExpected: true as const } : {}),
    ...(apiLost || slow ? { apiExpected: apiLost ? ('lost' as const) : ('slow' as const) } : {}),
    ...(noHolder ? { apiExpected: 'unreachable' as const } : {}),
    ...(oneHolder ? { oneHolder: { unseen: [] } } : {}),
    ...(claimSeen ? { claimSeen: { id: claimSeen, seen: false } } : {}),
    redundancy: { back: false, limitMs, claims: [] },
    owners: [],
    mayHold: [...environment.mayHold],
    leaders: [],
    notes: [],
  }
}
