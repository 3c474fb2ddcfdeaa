import { createReadStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { compareContent } from '../../backup/compare-content.js'
import { decrypterFor } from '../../backup/keys.js'
import { unpack } from '../../backup/unpack.js'
import { besideOf, removeAbandoned } from '../../base/atomic-file.js'
import type { WithWorkplace } from '../../machine/workplace.js'
import type { Session } from '../access/session.js'
import { stateRoot } from '../state/state.js'
import { backupBeforeChange } from './save-backup.js'

/**
 * Saves a backup like `backupBeforeChange`, then verifies it: unpacks it and starts the bundle's
 * etcd on its snapshot. Throws backup-not-proven.
 */
export const provenBackup = async (
  session: Session,
  backupName: string,
  withRunner: WithWorkplace,
): Promise<string> => {
  const path = await backupBeforeChange(session, backupName)
  const name = basename(path)

  const scratchPath = join(session.state.dir, 'proof')
  await removeAbandoned(scratchPath)

  const snapshotPath = besideOf(scratchPath)
  try {
    const archive = createReadStream(path)
    const decrypter = await decrypterFor({}, stateRoot())
    const { manifest } = await unpack(archive, decrypter, { name, snapshotPath })

    await compareContent(manifest, {
      name,
      path: snapshotPath,
      withWorkplace: withRunner,
      signal: session.ctx.signal,
    })

    return path
  } finally {
    await rm(snapshotPath, { force: true })
  }
}
