import { monotonicMs } from '../base/clock.js'
import type { MachineSpec } from '../model/cluster.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
import { explainUntestedEndpoint } from './faults/single-server.js'
import type { FaultRecord, PlannedFault } from './record.js'

const defaultRedundancyMs = 120_000

/** The record fields that say what the cluster is expected, or allowed, to do during the fault. */
const buildExpectations = (
  { expects, category }: FaultSpec,
  victims: readonly MachineSpec[],
): Partial<FaultRecord> => {
  const affectsBalancer = victims.some(({ roles }) => roles.includes('balancer'))
  const takesBalancerDown = category === 'machine' && affectsBalancer
  const fields: Partial<FaultRecord> = {}

  if (expects.holderStays && !takesBalancerDown) fields.holderStays = true
  if (expects.causesTwoHolders) fields.splitExpected = true
  if (expects.splitLimitMs !== undefined && affectsBalancer) {
    fields.splitLimitMs = expects.splitLimitMs
  }

  if (expects.noHolder) fields.apiExpected = 'unreachable'
  else if (expects.apiLost) fields.apiExpected = 'lost'
  else if (expects.slow) fields.apiExpected = 'slow'

  if (expects.oneHolder) fields.oneHolder = { unseen: [] }
  if (expects.detectedByCheck) fields.claimSeen = { id: expects.detectedByCheck, seen: false }

  return fields
}

/** Creates the initial record of a fault, which `FaultRun` fills in as it proceeds. */
export const createFaultRecord = (
  environment: DrillEnvironment,
  spec: FaultSpec,
  planned: PlannedFault,
  victims: readonly MachineSpec[],
): FaultRecord => {
  const pendingProof = { proven: false, says: 'not reached' }
  const limitMs = spec.expects.redundancyMs ?? defaultRedundancyMs
  const untestedEndpoint = explainUntestedEndpoint(environment.cluster, victims)

  return {
    v: 1,
    state: 'open',
    planned,
    at: new Date().toISOString(),
    victims: victims.map((victim) => victim.name),
    domains: spec.lost(victims, environment.cluster),
    budgets: environment.predict(spec).budgets,
    limits: {},
    moments: { plannedMs: monotonicMs() },
    effectProof: pendingProof,
    undoProof: pendingProof,
    ...buildExpectations(spec, victims),
    ...(environment.cluster.observed?.apiOnly ? { withoutEtcd: true } : {}),
    ...(untestedEndpoint ? { untestedEndpoint } : {}),
    redundancy: { back: false, limitMs, claims: [] },
    owners: [],
    mayHold: [...environment.mayHold],
    leaders: [],
    notes: [],
  }
}
