import { warnOfOtherAddons } from '../../features/addons/operate/differences.js'
import { withEncryptionSteps } from '../../features/encryption/operate/phases.js'
import type { Cluster } from '../../model/cluster.js'
import type { Command, Intent, Proposal } from '../change/command.js'
import type { ApplyOptions, PlanOptions } from '../options.js'
import type { BuildOptions } from './build-options.js'
import { beginVersionChange } from './change-version.js'
import { allExaminations, runExaminations } from './examinations.js'
import { warnOfOtherEdits } from './other-edits.js'
import { notePinnedClients } from './pinned-clients.js'
import { planParts } from './plan-parts.js'
import { type ApplyResult, reconcileParts } from './reconcile.js'

export interface Scope extends Pick<BuildOptions, 'dataLost' | 'addons'> {
  /** For a command with another purpose that also applies the file: the cluster before its own edit. */
  inFile?: Cluster | undefined
}

/** What applying the file would do. */
export const proposalToApply = (intent: Omit<Intent, 'kind'>, scope: Scope = {}): Proposal<PlanOptions> => ({
  intent: { kind: 'apply', ...intent },
  examine: (context) => {
    if (scope.inFile) warnOfOtherEdits(context, scope.inFile)
    return runExaminations(allExaminations, context, scope.dataLost)
  },
  plan: async (context) => withEncryptionSteps(await planParts(context, scope), context.target),
  warnOfRest: scope.addons === 'all' ? undefined : warnOfOtherAddons,
})

export const outcomeOfApply = ({ changed, checks }: ApplyResult): Pick<ApplyResult, 'changed' | 'checks'> => ({ changed, checks })

/** A command that applies the file. `saveFile` saves the command's edit of it before the first step, so that `apply` continues after an interruption. */
export const applying = (
  verb: string,
  intent: Omit<Intent, 'kind'>,
  { saveFile, ...build }: Scope & Pick<BuildOptions, 'measure'> & { saveFile?: (() => Promise<void>) | undefined } = {},
): Command<ApplyResult, ApplyOptions> => ({
  ...proposalToApply(intent, build),
  verb,
  run: async (context) => {
    await beginVersionChange(context)
    const result = await reconcileParts(context, { ...build, onAccepted: saveFile })
    await notePinnedClients(context)
    return result
  },
  outcomeOf: outcomeOfApply,
})
