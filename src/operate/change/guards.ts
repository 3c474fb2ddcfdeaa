import { keptByOwner, unfinishedTakeover } from '../../features/takeover/operate/guards.js'
import type { Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import { foreignMachines, newerChange } from '../access/ownership.js'
import type { Permissions } from '../options.js'
import type { Baseline } from './baseline.js'
import type { Intent } from './command.js'
import {
  blockedSteps,
  lostFunctions,
  overwrittenEdits,
  unacceptedLosses,
  unhealthy,
} from './guards/effects.js'
import { missingMachines, renamedHosts, silentNewHosts, wrongAddresses } from './guards/machines.js'
import {
  keysDuringChange,
  otherVersion,
  unfinishedChange,
  unfinishedRestore,
} from './guards/records.js'
import type { Identified } from './identify.js'

/**
 * A guard is a pure function that returns reasons to refuse a change. Each row pairs one with the
 * kinds of change that it applies to.
 */
type GuardTable<Guard> = readonly (readonly [guard: Guard, kinds: readonly Intent['kind'][]])[]

/**
 * These run before the baseline. If one of them refuses, a plan would describe the wrong machines
 * or the wrong cluster.
 */
const identityGuards: GuardTable<(identified: Identified) => Problem[]> = [
  [foreignMachines, ['apply', 'restore', 'maintenance', 'operation', 'drill']],
  [
    ({ providerName, ...ownership }) => (providerName === 'hosts' ? newerChange(ownership) : []),
    ['apply', 'restore', 'maintenance', 'drill'],
  ],
  [keptByOwner, ['removal']],
  [unfinishedTakeover, ['apply', 'maintenance', 'drill']],
  [renamedHosts, ['apply']],
  [wrongAddresses, ['apply', 'maintenance', 'operation', 'drill']],
  [unfinishedRestore, ['apply', 'maintenance']],
  [unfinishedChange, ['drill']],
  [otherVersion, ['apply']],
  [silentNewHosts, ['apply']],
]

const planGuards: GuardTable<
  (baseline: Baseline, plan: Plan, permissions: Permissions) => Problem[]
> = [
  [missingMachines, ['apply']],
  [keysDuringChange, ['apply']],
  [unhealthy, ['apply', 'maintenance']],
  [lostFunctions, ['maintenance']],
  [blockedSteps, ['apply', 'maintenance']],
  [overwrittenEdits, ['apply', 'maintenance']],
  [unacceptedLosses, ['apply', 'maintenance']],
]

const selectGuards = <Guard>(table: GuardTable<Guard>, { kind }: Intent): Guard[] =>
  table.filter(([, kinds]) => kinds.includes(kind)).map(([guard]) => guard)

/**
 * Returns only the problems of the first guard that refuses, because they explain the later ones.
 */
export const firstRefusals = (identified: Identified): Problem[] => {
  const guards = selectGuards(identityGuards, identified.intent)
  const results = guards.map((guard) => guard(identified))
  return results.find((problems) => problems.length > 0) ?? []
}

/** Returns the problems of all guards and of the command's own validation, without duplicates. */
export const refusalsOf = (baseline: Baseline, plan: Plan, permissions: Permissions): Problem[] => {
  const guards = selectGuards(planGuards, baseline.intent)
  const guardProblems = guards.flatMap((guard) => guard(baseline, plan, permissions))
  const problems = [...guardProblems, ...(plan.refusals ?? [])]

  const uniqueProblems = new Map(problems.map((problem) => [JSON.stringify(problem), problem]))
  return [...uniqueProblems.values()]
}
