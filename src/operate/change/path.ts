import { forgetSnapshot, withoutSnapshot, withPass } from '../../base/pass.js'
import type { Plan } from '../../model/plan.js'
import { throwIfProblems } from '../../model/problem.js'
import type { Target } from '../access/cluster-target.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { withDraft } from '../state/draft.js'
import { requireNotObserved } from '../state/observed.js'
import { compareWithBaseline, warnOfBaseline } from './baseline-warnings.js'
import type { Command, Proposal } from './command.js'
import { requireConfirmedName } from './confirm.js'
import { type ChangeContext, withBaseline, withCluster } from './context.js'
import { DryRun, withThrownRefusals } from './dry-run.js'
import { runIdentityGuards } from './guards.js'
import { identifyMachines } from './identify.js'
import { recoverFromLeftoverFaults } from './leftover-faults.js'
import { requireUnlocked, withLocks } from './locks.js'
import { planProposal } from './propose.js'

/**
 * Runs a command that changes a cluster. Every such command takes the same path, and cannot skip a
 * stage: lock, identify the machines, observe a baseline, plan, run the guards, do the work, and
 * compare with the baseline. The command supplies only its intent, its plan and its work.
 * Everything between the lock and the work is one pass (base/pass.ts).
 *
 * Throws all refusals together, before any machine has changed. `withLocks` records the events and
 * the outcome in the journal. With `dryRun`, throws the preview as DryRun.
 */
export const runChange = async <Result, Options extends ChangeOptions>(
  command: Command<Result, Options>,
  target: Target,
  options: Options,
): Promise<Result> => {
  // A dry run needs no confirmation, but rejects a wrong one.
  const { confirmation } = command.intent
  if (confirmation && (!options.dryRun || confirmation.typed !== undefined)) {
    requireConfirmedName(target.cluster.name, confirmation.typed)
  }

  if (options.dryRun) throw new DryRun(await previewChange(command, target, options))

  return runUnderLocks(command, target, options)
}

/**
 * Like `runChange`, for work that only inspects the machines, but needs the locks for its temporary
 * files. With `dryRun` it still runs, but reverts no faults and writes no journal.
 */
export const runInspection = <Result, Options extends ChangeOptions>(
  command: Omit<Command<Result, Options>, 'getOutcome' | 'takeKeys'>,
  target: Target,
  options: Options,
): Promise<Result> =>
  runUnderLocks({ ...command, getOutcome: () => ({ changed: 0, checks: [] }) }, target, options)

const complete = async <Options extends CommandOptions>(
  proposal: Proposal<Options>,
  context: ChangeContext<Options>,
): Promise<ChangeContext<Options>> =>
  proposal.complete ? withCluster(context, await proposal.complete(context)) : context

const runUnderLocks = <Result, Options extends ChangeOptions>(
  command: Command<Result, Options>,
  target: Target,
  options: Options,
): Promise<Result> =>
  withLocks(command, target, options, async (lockedOptions) => {
    await command.takeKeys?.(target.state)

    // The locks were taken outside the pass, so their renewal never reads from its snapshot.
    return withPass(async (endPass) => {
      const identified = await identifyMachines(target, command.intent)
      throwIfProblems(runIdentityGuards(identified))
      if (!options.dryRun) {
        await withoutSnapshot(() => recoverFromLeftoverFaults(identified, target, lockedOptions))
        forgetSnapshot()
      }

      return withBaseline(identified, target, lockedOptions, async (requested) => {
        const context = await complete(command, requested)
        const plan = await planProposal(command, context, { isPreview: false })
        throwIfProblems(plan.refusals)
        warnOfBaseline(context, plan)
        await endPass()

        const result = await command.run(context, context.baseline.served ? plan : undefined)
        await command.warnOfUnapplied?.(context)
        await compareWithBaseline(context, command.getOutcome(result).checks)
        return result
      })
    })
  })

/**
 * Follows the same path as far as the guards, for `plan` and --dry-run. Takes no lock and changes
 * nothing. The plan lists what `runChange` would refuse. With `dryRun`, it also checks that the
 * command could start now: the locks are free, and its preconditions hold.
 */
export const previewChange = async <Options extends Omit<ChangeOptions, 'listen'>>(
  command: Proposal<Options>,
  target: Target,
  options: Options,
): Promise<Plan> => {
  const previewTarget = async (draftTarget: Target): Promise<Plan> => {
    const identified = await identifyMachines(draftTarget, command.intent)
    throwIfProblems(runIdentityGuards(identified))

    const unlockedOptions = { ...options, requireLock: () => {} }
    return withBaseline(identified, draftTarget, unlockedOptions, async (requested) => {
      const context = await complete(command, requested)
      const plan = await planProposal(command, context, { isPreview: true })
      if (!options.dryRun || plan.refusals.length > 0) return plan

      // The real command checks these after its pass.
      const check = async (): Promise<unknown> => command.checkPreconditions?.(context)
      return withThrownRefusals(plan, () => withoutSnapshot(check))
    })
  }

  try {
    if (command.intent.kind !== 'drill') await requireNotObserved(target.state)
    if (options.dryRun) await requireUnlocked(command.intent, target)

    return await withDraft(target.state, async (draft) => {
      if (command.takeKeys) await draft.edit(command.takeKeys)
      return withPass(() => previewTarget({ ...target, state: draft.state }))
    })
  } finally {
    await target.fleet.close()
  }
}
