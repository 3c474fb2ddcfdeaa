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
 * Like `backupBeforeChange`. Then reads the backup again, and starts the bundle's etcd with it.
 * Throws backup-not-proven.
 */
export const provenBackup = async (
  session: Session,
  backupName: string,
  withWorkplace: WithWorkplace,
): Promise<string> => {
  const path = await backupBeforeChange(session, backupName)
  const [name, proof] = [basename(path), join(session.state.dir, 'proof')]
  await removeAbandoned(proof)

  const snapshotPath = besideOf(proof)
  try {
    const { manifest } = await unpack(createReadStream(path), await decrypterFor({}, stateRoot()), {
      name,
      snapshotPath,
    })

    await compareContent(manifest, {
      name,
      path: snapshotPath,
      withWorkplace,
      signal: session.ctx.signal,
    })

    return path
  } finally {
    await rm(snapshotPath, { force: true })
  }
}
