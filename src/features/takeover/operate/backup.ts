import type { WithScratchRunner } from '../../../machine/scratch-runner.js'
import type { Session } from '../../../operate/access/session.js'
import { saveVerifiedBackup } from '../../../operate/backup/verified-backup.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import type { Preparation } from '../../../operate/reconcile/plan/round.js'
import type { StepWork } from '../../../steps/step.js'
import { backupStage } from '../plan.js'
import { saveTakeover, type Takeover } from './record.js'

/** Throws backup-not-proven and the errors of `saveBackup`. */
const saveTakeoverBackup = async (
  session: Session,
  takeover: Takeover,
  withRunner: WithScratchRunner,
): Promise<void> => {
  const backup = await saveVerifiedBackup(session, 'before-takeover', withRunner)
  await saveTakeover(session.state, { ...takeover, backup })
  session.ctx.emit({
    type: 'note',
    level: 'info',
    text: `backup from before the takeover, tested with etcd: ${backup}`,
  })
}

/**
 * Saves a backup before the first change to an adopted cluster. A resumed takeover keeps that
 * backup. A restore needs none, because it replaces the data.
 */
export const backupBeforeTakeover = ({
  baseline: { takeover, intended: unfinishedChange },
}: ChangeContext): Preparation[] => {
  if (!takeover || takeover.backup !== undefined || unfinishedChange?.restore) return []

  const preparation: Preparation = (session, bundles) => {
    const save: StepWork = {
      observe: async () => ({ state: 'todo', reason: 'before the first change' }),
      run: async () => saveTakeoverBackup(session, takeover, await bundles.getRunner()),
    }

    return { stages: [backupStage], work: { 'takeover/backup': save } }
  }

  return [preparation]
}
