import { createReadStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { compareContent } from '../../../backup/compare-content.js'
import { decrypterFor } from '../../../backup/keys.js'
import { unpack } from '../../../backup/unpack.js'
import { besideOf, removeAbandoned } from '../../../base/atomic-file.js'
import type { Bundle } from '../../../bundle/ensure.js'
import type { Session } from '../../../operate/access/session.js'
import type { Context } from '../../../operate/change/context.js'
import type { Preparation } from '../../../operate/reconcile/round.js'
import { backupBeforeChange } from '../../../operate/reconcile/save-backup.js'
import { stateRoot } from '../../../operate/state/state.js'
import type { StepWork } from '../../../steps/step.js'
import { backupStage } from '../plan.js'
import { keepTakeover, type Takeover } from './record.js'

/** Reads the backup again, and starts an etcd with it on this computer. */
const prove = async ({ state, ctx: { signal } }: Session, path: string, { binaries }: Bundle): Promise<void> => {
  const name = basename(path)
  await removeAbandoned(join(state.dir, 'proof'))
  const snapshotPath = besideOf(join(state.dir, 'proof'))
  try {
    const { manifest } = await unpack(createReadStream(path), await decrypterFor({}, stateRoot()), { name, snapshotPath })
    await compareContent(manifest, { name, path: snapshotPath, programs: dirname(binaries.etcdutl ?? ''), signal })
  } finally {
    await rm(snapshotPath, { force: true })
  }
}

/** Throws backup-not-proven and the errors of `saveBackup`. */
const saveAndProve = async (session: Session, takeover: Takeover, programs: Bundle): Promise<void> => {
  const backup = await backupBeforeChange(session, 'before-takeover')
  await prove(session, backup, programs)
  await keepTakeover(session.state, { ...takeover, backup })
  session.ctx.emit({ type: 'note', level: 'info', text: `backup from before the takeover, tested with etcd: ${backup}` })
}

/** Before the first change of an adopted cluster. A takeover that continues keeps that backup. A restore needs none: it replaces the data. */
export const backupBeforeTakeover = ({ baseline: { takeover, intended } }: Context): Preparation[] => {
  if (!takeover || takeover.backup !== undefined || intended?.restore) return []
  const preparation: Preparation = (session, bundle) => {
    const save: StepWork = {
      observe: async () => ({ state: 'todo', reason: 'before the first change' }),
      run: async () => saveAndProve(session, takeover, await bundle()),
    }
    return { stages: [backupStage], work: { 'takeover/backup': save } }
  }
  return [preparation]
}
