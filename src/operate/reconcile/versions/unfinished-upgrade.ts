// A command that removes or replaces a machine also continues an unfinished upgrade. The machine
// may have failed, so nothing that stands in the way of the upgrade may refuse that command.

import { ProblemError } from '../../../model/problem.js'
import type { StepWork } from '../../../steps/step.js'
import type { Session } from '../../access/session.js'
import type { Contribution } from '../../change/contribution.js'
import { readVersionRecord } from '../../state/applied.js'
import type { BuildOptions } from '../plan/round.js'

/**
 * Keeps the losses and the obstacle of a step from the guards. The step looks for them again when
 * it runs, and stops the rollout there.
 */
export const withLateRefusal = (work: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await work.observe(ctx, machine)
    if (status.state === 'blocked') {
      const reason = `the upgrade may stop here (${status.problem.code})`
      return { state: 'todo', reason, interrupts: ['kubelet'] }
    }
    if (status.state === 'done' || !status.losses?.length || ctx.acceptLoss) return status

    const { losses, ...statusWithoutLosses } = status
    const causes = losses.map(({ application, problem }) => `${application} (${problem.code})`)
    const reason = `${status.reason}; the upgrade may stop here for ${causes.join(', ')}`
    return { ...statusWithoutLosses, reason }
  },
  run: async (ctx, machine) => {
    const status = await work.observe(ctx, machine)
    if (status.state === 'blocked') throw new ProblemError(status.problem)

    await work.run(ctx, machine)
  },
})

/** Lets machines leave or be rebuilt, even if the rest of the upgrade would be refused. */
export const postponeUpgradeRefusals = async (
  { state }: Pick<Session, 'state'>,
  { previous, dataLost }: BuildOptions,
): Promise<Contribution> => {
  if (!previous && !dataLost?.length) return {}
  if ((await readVersionRecord(state))?.ended !== false) return {}

  return { around: { 'nodes/drain': withLateRefusal, 'machines/install': withLateRefusal } }
}
