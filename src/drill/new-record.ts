import { monotonicMs } from '../base/clock.js'
import type { MachineSpec } from '../model/cluster.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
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
  const { splitIsTheFault, splitLimitMs, oneHolder, noHolder, apiLost, slow, claimSeen } =
    spec.expects
  const limitMs = spec.expects.redundancyMs ?? defaultRedundancyMs
  const meetsBalancer = victims.some(({ roles }) => roles.includes('balancer'))
  const holderStays = spec.expects.holderStays && !(spec.category === 'machine' && meetsBalancer)

  return {
    v: 1,
    state: 'open',
    planned,
    at: new Date().toISOString(),
    victims: victims.map((victim) => victim.name),
    domains: spec.lost(victims, environment.cluster),
    budgets: environment.predict(spec).budgets,
    moments: { plannedMs: monotonicMs() },
    effectProof: none,
    undoProof: none,
    ...(holderStays ? { holderStays } : {}),
    ...(splitIsTheFault ? { splitExpected: true as const } : {}),
    ...(splitLimitMs !== undefined && meetsBalancer ? { splitLimitMs } : {}),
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
