import { createReadStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { compareContent } from '../../../backup/compare-content.js'
import { decrypterFor } from '../../../backup/keys.js'
import { unpack } from '../../../backup/unpack.js'
import { besideOf, removeAbandoned } from '../../../base/atomic-file.js'
import type { Bundle } from '../../../bundle/ensure.js'
import type { Session } from '../../../operate/access/session.js'
import { asStage } from '../../../operate/change/stages.js'
import { backupBeforeChange } from '../../../operate/reconcile/save-backup.js'
import { stateRoot } from '../../../operate/state/state.js'
import type { StepWork } from '../../../steps/step.js'
import { keepTakeover, readTakeover } from './record.js'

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

/**
 * Saves and proves a backup before the first change of an adopted cluster. A takeover that continues keeps that backup. Throws
 * backup-not-proven and the errors of `saveBackup`.
 */
export const backUpBeforeTakeover = async (session: Session, bundle: () => Promise<Bundle>): Promise<void> => {
  const takeover = await readTakeover(session.state)
  if (!takeover || takeover.backup !== undefined) return
  const { emit } = session.ctx
  const programs = await bundle()
  const backup = await asStage(emit, 'backup', 'Backup', async () => {
    const path = await backupBeforeChange(session, 'before-takeover')
    await prove(session, path, programs)
    return path
  })
  await keepTakeover(session.state, { ...takeover, backup })
  emit({ type: 'note', level: 'info', text: `backup from before the takeover, tested with etcd: ${backup}` })
}

/** Shows the backup in a plan. It is saved before the change is recorded on the hosts, so a run finds it done, unless it is a restore. */
export const backupWork = ({ state }: Session): StepWork => ({
  observe: async () => ((await readTakeover(state))?.backup ? { state: 'done' } : { state: 'todo', reason: 'before the first change' }),
  run: async () => {},
})
