import { createReadStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { compareContent } from '../../backup/compare-content.js'
import { createDecrypter } from '../../backup/keys.js'
import { unpackBackup } from '../../backup/unpack.js'
import { generateTempPath, removeAbandonedTempFiles } from '../../base/atomic-file.js'
import type { WithScratchRunner } from '../../machine/scratch-runner.js'
import type { Session } from '../access/session.js'
import { getStateRoot } from '../state/state.js'
import { backupBeforeChange } from './save-backup.js'

/**
 * Saves a backup like `backupBeforeChange`, then verifies it: unpacks it and starts the bundle's
 * etcd on its snapshot. Throws backup-not-proven.
 */
export const saveVerifiedBackup = async (
  session: Session,
  backupName: string,
  withRunner: WithScratchRunner,
): Promise<string> => {
  const path = await backupBeforeChange(session, backupName)
  const name = basename(path)

  const scratchPath = join(session.state.dir, 'proof')
  await removeAbandonedTempFiles(scratchPath)

  const snapshotPath = generateTempPath(scratchPath)
  try {
    const archive = createReadStream(path)
    const decrypter = await createDecrypter({}, getStateRoot())
    const { manifest } = await unpackBackup(archive, decrypter, { name, snapshotPath })

    await compareContent(manifest, {
      name,
      path: snapshotPath,
      withScratchRunner: withRunner,
      signal: session.ctx.signal,
    })

    return path
  } finally {
    await rm(snapshotPath, { force: true })
  }
}
