// Lists the guards: pure functions that return reasons to refuse a change before its first step.

import {
  refuseLeavingAdoptedCluster,
  unfinishedTakeover,
} from '../../features/takeover/operate/guards.js'
import type { Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import { refuseForeignMachines, refuseNewerChange } from '../access/ownership.js'
import type { Permissions } from '../options.js'
import type { Baseline } from './baseline.js'
import type { Intent } from './command.js'
import {
  refuseBlockedSteps,
  refuseLostFunctions,
  refuseOverwrittenEdits,
  refuseUnacceptedLosses,
  refuseUnhealthyCluster,
} from './guards/effects.js'
import {
  refuseMissingMachines,
  refuseRenamedHosts,
  refuseUnreachableNewHosts,
  refuseWrongAddresses,
} from './guards/machines.js'
import {
  refuseKeysDuringChange,
  refuseUnfinishedChange,
  refuseUnfinishedRestore,
  refuseUnrequestedVersion,
} from './guards/records.js'
import type { IdentifiedCluster } from './identify.js'

/** Each row pairs a guard with the kinds of change that it applies to. */
type GuardTable<Guard> = readonly (readonly [guard: Guard, kinds: readonly Intent['kind'][]])[]

/**
 * These run before the health checks. If one of them refuses, a plan would describe the wrong
 * machines or the wrong cluster.
 */
const identityGuards: GuardTable<(identified: IdentifiedCluster) => Problem[]> = [
  [refuseForeignMachines, ['apply', 'restore', 'maintenance', 'operation', 'drill']],
  [
    ({ providerName, ...ownership }) =>
      providerName === 'hosts' ? refuseNewerChange(ownership) : [],
    ['apply', 'restore', 'maintenance', 'drill'],
  ],
  [refuseLeavingAdoptedCluster, ['removal']],
  [unfinishedTakeover, ['apply', 'maintenance', 'drill']],
  [refuseRenamedHosts, ['apply']],
  [refuseWrongAddresses, ['apply', 'maintenance', 'operation', 'drill']],
  [refuseUnfinishedRestore, ['apply', 'maintenance']],
  [refuseUnfinishedChange, ['drill']],
  [refuseUnrequestedVersion, ['apply']],
  [refuseUnreachableNewHosts, ['apply']],
]

/** These evaluate the plan against the baseline, the cluster's health before the change. */
const planGuards: GuardTable<
  (baseline: Baseline, plan: Plan, permissions: Permissions) => Problem[]
> = [
  [refuseMissingMachines, ['apply']],
  [refuseKeysDuringChange, ['apply']],
  [refuseUnhealthyCluster, ['apply', 'maintenance']],
  [refuseLostFunctions, ['maintenance']],
  [refuseBlockedSteps, ['apply', 'maintenance']],
  [refuseOverwrittenEdits, ['apply', 'maintenance']],
  [refuseUnacceptedLosses, ['apply', 'maintenance']],
]

const selectGuards = <Guard>(table: GuardTable<Guard>, { kind }: Intent): Guard[] =>
  table.filter(([, kinds]) => kinds.includes(kind)).map(([guard]) => guard)

/**
 * Returns only the problems of the first guard that refuses, because they explain the later ones.
 */
export const runIdentityGuards = (identified: IdentifiedCluster): Problem[] => {
  const guards = selectGuards(identityGuards, identified.intent)
  const results = guards.map((guard) => guard(identified))
  return results.find((problems) => problems.length > 0) ?? []
}

/** Returns the problems of all guards and of the command's own validation, without duplicates. */
export const runPlanGuards = (
  baseline: Baseline,
  plan: Plan,
  permissions: Permissions,
): Problem[] => {
  const guards = selectGuards(planGuards, baseline.intent)
  const guardProblems = guards.flatMap((guard) => guard(baseline, plan, permissions))
  const problems = [...guardProblems, ...(plan.refusals ?? [])]

  const uniqueProblems = new Map(problems.map((problem) => [JSON.stringify(problem), problem]))
  return [...uniqueProblems.values()]
}
