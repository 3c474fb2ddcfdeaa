import type { Plan } from '../../model/plan.js'
import { requireNone } from '../../model/problem.js'
import type { Target } from '../access/place.js'
import type { ChangeOptions, Permissions, VerbOptions } from '../options.js'
import { requireNotObserved } from '../state/observed.js'
import type { Command, Proposal } from './command.js'
import { compareWithBaseline, warnOfBaseline } from './compare.js'
import { requireName } from './confirm.js'
import { withBaseline } from './context.js'
import { firstRefusals, refusalsOf } from './guards.js'
import { identifyMachines } from './identify.js'
import { revertLeftFaults } from './left-faults.js'
import { withLocks } from './locks.js'
import { planOf } from './propose.js'

/**
 * The one path of every command that changes a cluster. The command supplies an intent, a plan and its work, and cannot skip a stage.
 * Throws all refusals together, before any machine has changed. `withLocks` records the events and the outcome in the journal.
 */
export const change = async <Result, Options extends ChangeOptions>(
  command: Command<Result, Options>,
  target: Target,
  options: Options,
): Promise<Result> => {
  const { intent } = command
  if (intent.confirmation) requireName(target.cluster.name, intent.confirmation.typed)
  return withLocks(command, target, options, async (locked) => {
    await command.takeKeys?.()
    const identified = await identifyMachines(target, intent)
    requireNone(firstRefusals(identified))
    await revertLeftFaults(identified, target, locked)
    return withBaseline(identified, target, locked, async (context) => {
      const plan = await planOf(command, context, { isPreview: false })
      requireNone(refusalsOf(context.baseline, plan, options))
      warnOfBaseline(context, plan)
      const result = await command.run(context)
      await command.warnOfRest?.(context)
      await compareWithBaseline(context, command.outcomeOf(result).checks)
      return result
    })
  })
}

/** The same path up to the guards, for `plan` and --dry-run. Takes no lock and changes nothing. The plan lists what `change` would refuse. */
export const preview = async <Options extends VerbOptions & Permissions>(
  command: Proposal<Options>,
  target: Target,
  options: Options,
): Promise<Plan> => {
  try {
    if (command.intent.kind !== 'drill') await requireNotObserved(target.state)
    const identified = await identifyMachines(target, command.intent)
    requireNone(firstRefusals(identified))
    return await withBaseline(identified, target, { ...options, requireLock: () => {} }, async (context) => {
      const plan = await planOf(command, context, { isPreview: true })
      return { ...plan, refusals: refusalsOf(context.baseline, plan, options) }
    })
  } finally {
    await target.fleet.close()
  }
}
