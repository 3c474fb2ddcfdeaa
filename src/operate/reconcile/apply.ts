// Reconciles a cluster with its cluster file: validates the file (validation/), plans one or more
// rounds, each a pass through all phases (plan/), and runs them (run/). `apply`, `upgrade` and the
// machine and certificate commands are built on this.

import { warnOfAddonDifferences } from '../../features/addons/operate/differences.js'
import { noteMtuChange } from '../../features/pod-network/operate/mtu.js'
import { listPlannedSteps, type Plan } from '../../model/plan.js'
import { mayRun } from '../../plan/consequences.js'
import { hasPassedAllChecks } from '../change/baseline.js'
import type { Command, Intent, Proposal } from '../change/command.js'
import type { ChangeContext } from '../change/context.js'
import { hasWrongNameServers } from '../change/dns-warnings.js'
import { warnOfNewerPins } from '../defaults/newer-pins.js'
import { selectDefaults } from '../defaults/switch-on.js'
import type { ApplyOptions, PlanOptions } from '../options.js'
import { warnOfPinnedClients } from './machines/pinned-clients.js'
import { planRounds } from './plan/plan-rounds.js'
import type { ApplyScope } from './plan/round.js'
import { checkRoundPreconditions } from './run/preconditions.js'
import type { ApplyResult } from './run/run-round.js'
import { runRounds } from './run/run-rounds.js'
import { warnOfOtherEdits } from './validation/other-edits.js'
import { allValidations, runValidations } from './validation/validations.js'
import { noteVersionChange } from './versions/kubernetes.js'

/** The read-only part of an apply: it validates the cluster file and plans the change. */
export const buildApplyProposal = (
  intent: Omit<Intent, 'kind'>,
  scope: ApplyScope = {},
): Proposal<PlanOptions> => {
  const proposal: Proposal<PlanOptions> = {
    intent: { kind: 'apply', ...intent },
    complete: scope.withDefaults ? (context) => selectDefaults(proposal, context) : undefined,
    validate: (context) => {
      if (scope.inFile) warnOfOtherEdits(context, scope.inFile)
      noteMtuChange(context)
      return runValidations(allValidations, context, scope.dataLost)
    },
    plan: (context) => planRounds(context, scope),
    checkPreconditions: (context) => checkRoundPreconditions(context, scope),
    warnOfUnapplied: scope.addons === 'all' ? undefined : warnOfAddonDifferences,
  }

  return proposal
}

export const getApplyOutcome = ({
  changed,
  checks,
}: ApplyResult): Pick<ApplyResult, 'changed' | 'checks'> => ({ changed, checks })

const isSettled = ({ baseline, target }: ChangeContext, plan: Plan): boolean =>
  hasPassedAllChecks(baseline, target.cluster) && !listPlannedSteps(plan).some(mayRun)

/**
 * Builds the command for `runChange`. With `scope.onAccepted`, it saves its edit of the file, so
 * that `apply` can continue after an interruption.
 */
export const buildApplyCommand = (
  commandName: string,
  intent: Omit<Intent, 'kind'>,
  scope: ApplyScope = {},
): Command<ApplyResult, ApplyOptions> => {
  let hasRightNameServers = false

  return {
    ...buildApplyProposal(intent, scope),
    verb: commandName,
    plan: async (context) => {
      const plan = await planRounds(context, scope)

      // Without work, the snapshot of the plan also answers the checks that come after the work.
      if (scope.addons === 'all' && !context.options.dryRun && isSettled(context, plan)) {
        hasRightNameServers = !(await hasWrongNameServers(await context.session()))
      }

      return plan
    },
    run: async (context, plan) => {
      noteVersionChange(context)
      const result = await runRounds(context, { ...scope, hasRightNameServers }, plan)
      await warnOfPinnedClients(context)
      if (scope.addons === 'all' && context.baseline.served) {
        warnOfNewerPins(context.target.cluster, context.options.emit)
      }

      return result
    },
    getOutcome: getApplyOutcome,
  }
}
