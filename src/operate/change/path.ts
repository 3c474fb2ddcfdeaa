import type { Plan } from '../../model/plan.js'
import { requireNone } from '../../model/problem.js'
import type { Target } from '../access/place.js'
import type { ChangeOptions, CommandOptions, Permissions } from '../options.js'
import { withDraft } from '../state/draft.js'
import { requireNotObserved } from '../state/observed.js'
import type { Command, Proposal } from './command.js'
import { compareWithBaseline, warnOfBaseline } from './compare.js'
import { requireName } from './confirm.js'
import { withBaseline } from './context.js'
import { DryRun } from './dry-run.js'
import { firstRefusals, refusalsOf } from './guards.js'
import { identifyMachines } from './identify.js'
import { revertLeftFaults } from './left-faults.js'
import { withLocks } from './locks.js'
import { planOf } from './propose.js'

/**
 * The one path of every command that changes a cluster. The command supplies an intent, a plan and
 * its work, and cannot skip a stage. Throws all refusals together, before any machine has changed.
 * `withLocks` records the events and the outcome in the journal. With `dryRun`, throws the preview
 * as DryRun.
 */
export const change = async <Result, Options extends ChangeOptions>(
  command: Command<Result, Options>,
  target: Target,
  options: Options,
): Promise<Result> => {
  const { intent } = command
  if (options.dryRun) throw new DryRun(await preview(command, target, options))

  if (intent.confirmation) requireName(target.cluster.name, intent.confirmation.typed)
  return withLocks(command, target, options, async (locked) => {
    await command.takeKeys?.(target.state)
    const identified = await identifyMachines(target, intent)
    requireNone(firstRefusals(identified))
    await revertLeftFaults(identified, target, locked)

    return withBaseline(identified, target, locked, async (context) => {
      const plan = await planOf(command, context, { isPreview: false })
      requireNone(refusalsOf(context.baseline, plan, options))
      warnOfBaseline(context, plan)

      const result = await command.run(context, context.baseline.served ? plan : undefined)
      await command.warnOfRest?.(context)
      await compareWithBaseline(context, command.outcomeOf(result).checks)
      return result
    })
  })
}

/**
 * The same path up to the guards, for `plan` and --dry-run. Takes no lock and changes nothing. The
 * plan lists what `change` would refuse.
 */
export const preview = async <Options extends CommandOptions & Permissions>(
  command: Proposal<Options>,
  target: Target,
  options: Options,
): Promise<Plan> => {
  const previewOn = async (drafted: Target): Promise<Plan> => {
    const identified = await identifyMachines(drafted, command.intent)
    requireNone(firstRefusals(identified))
    return withBaseline(
      identified,
      drafted,
      { ...options, requireLock: () => {} },
      async (context) => {
        const plan = await planOf(command, context, { isPreview: true })
        return { ...plan, refusals: refusalsOf(context.baseline, plan, options) }
      },
    )
  }

  try {
    if (command.intent.kind !== 'drill') await requireNotObserved(target.state)
    return await withDraft(target.state, async (draft) => {
      if (command.takeKeys) await draft.edit(command.takeKeys)
      return previewOn({ ...target, state: draft.state })
    })
  } finally {
    await target.fleet.close()
  }
}
