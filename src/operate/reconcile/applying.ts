import type { Command, Intent, Proposal } from '../change/command.js'
import type { ApplyOptions, PlanOptions } from '../options.js'
import type { BuildOptions } from './build.js'
import { beginVersionChange } from './change-version.js'
import { withEncryptionSteps } from './encryption/phases.js'
import { allExaminations, runExaminations } from './examinations.js'
import { notePinnedClients } from './pinned-clients.js'
import { planParts } from './plan-parts.js'
import { type ApplyResult, reconcileParts } from './reconcile.js'

/** What applying the file would do. `dataLost`: machines whose etcd data is permanently lost. */
export const proposalToApply = (intent: Omit<Intent, 'kind'>, dataLost: readonly string[] = []): Proposal<PlanOptions> => ({
  intent: { kind: 'apply', ...intent },
  examine: (context) => runExaminations(allExaminations, context, dataLost),
  plan: async (context) => withEncryptionSteps(await planParts(context, dataLost), context.target),
})

export const outcomeOfApply = ({ changed, checks }: ApplyResult): Pick<ApplyResult, 'changed' | 'checks'> => ({ changed, checks })

/** A command that applies the file. `saveFile` saves the command's edit of it before the first step, so that `apply` continues after an interruption. */
export const applying = (
  verb: string,
  intent: Omit<Intent, 'kind'>,
  {
    saveFile,
    ...build
  }: Pick<BuildOptions, 'dataLost' | 'measure' | 'requiresAddons'> & { saveFile?: (() => Promise<void>) | undefined } = {},
): Command<ApplyResult, ApplyOptions> => ({
  ...proposalToApply(intent, build.dataLost),
  verb,
  run: async (context) => {
    await beginVersionChange(context)
    const result = await reconcileParts(context, { ...build, onAccepted: saveFile })
    await notePinnedClients(context)
    return result
  },
  outcomeOf: outcomeOfApply,
})
