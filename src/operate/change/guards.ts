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

/** A guard is a pure function that returns its reasons against a change. */
type Guards<Guard> = readonly (readonly [guard: Guard, kinds: readonly Intent['kind'][]])[]

/**
 * Without these, a plan would be about other machines or another cluster. Only the first that
 * refuses counts: it explains the others.
 */
const beforeBaseline: Guards<(identified: Identified) => Problem[]> = [
  [foreignMachines, ['apply', 'restore', 'maintenance', 'operation', 'drill']],
  [
    ({ place, ...asked }) => (place === 'hosts' ? newerChange(asked) : []),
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

const afterPlan: Guards<(baseline: Baseline, plan: Plan, permissions: Permissions) => Problem[]> = [
  [missingMachines, ['apply']],
  [keysDuringChange, ['apply']],
  [unhealthy, ['apply', 'maintenance']],
  [lostFunctions, ['maintenance']],
  [blockedSteps, ['apply', 'maintenance']],
  [overwrittenEdits, ['apply', 'maintenance']],
  [unacceptedLosses, ['apply', 'maintenance']],
]

const guardsFor = <Guard>(table: Guards<Guard>, { kind }: Intent): Guard[] =>
  table.flatMap(([guard, kinds]) => (kinds.includes(kind) ? [guard] : []))

export const firstRefusals = (identified: Identified): Problem[] =>
  guardsFor(beforeBaseline, identified.intent)
    .map((guard) => guard(identified))
    .find((problems) => problems.length > 0) ?? []

/** The reasons of all guards, and those that the command has found itself, each once. */
export const refusalsOf = (baseline: Baseline, plan: Plan, permissions: Permissions): Problem[] => {
  const found = guardsFor(afterPlan, baseline.intent).flatMap((guard) =>
    guard(baseline, plan, permissions),
  )

  return [
    ...new Map(
      [...found, ...(plan.refusals ?? [])].map((one) => [JSON.stringify(one), one]),
    ).values(),
  ]
}
