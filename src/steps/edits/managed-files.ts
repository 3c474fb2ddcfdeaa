// Compares the files on a machine with their desired content. A file's "record" is a copy of it as
// quorate last wrote it (`written`). To "set aside" a file is to save a copy before replacing it.

import { sha256 } from '../../base/sha256.js'
import type { ManagedFile } from '../../model/managed-file.js'
import type { MachineFacts } from '../../model/observed.js'
import { identityPath } from '../../render/identity.js'
import { kubeletConfigPath, kubeletFields } from '../../render/worker-kubelet.js'
import type { StepContext } from '../context.js'
import { listLostSettings } from '../static-pods/manifest.js'
import { listReplacedUserFiles } from '../user-files.js'
import { type Comparison, type ContentVersions, compareThreeWay } from './compare.js'
import { readFileVersions, recordPath } from './last-written.js'

/**
 * Whether a file is a credential. Credentials have no record: machines renew their certificates
 * themselves, so changed content is not an edit, and quorate keeps no second copy of a key.
 */
export const isCredential = ({ path, content, isSecret = false }: ManagedFile): boolean =>
  isSecret || path === identityPath || /^-----BEGIN |^ *client-key-data: /m.test(String(content))

/**
 * A file that differs from its desired content. `live` and `written` are absent for credentials.
 */
export type DifferentFile = Comparison & Omit<ContentVersions, 'desired'> & { file: ManagedFile }

const compareFile = async (
  ctx: StepContext,
  facts: MachineFacts,
  file: ManagedFile,
  isUserFile: boolean,
): Promise<DifferentFile> => {
  const { path } = file
  const exists = facts.files[path] !== undefined
  if (!exists || !facts.reachable || isCredential(file)) {
    const isLost = !exists && facts.files[recordPath(path)] !== undefined
    return {
      file,
      action: 'write',
      setAside: false,
      difference: {
        of: path,
        action: exists ? 'update' : 'create',
        lines: [],
        ...(isLost ? { isRepair: true } : {}),
      },
    }
  }

  const versions = await readFileVersions(ctx.fleet.machine(facts.machine), path)
  const desired = String(file.content)
  const { edit, ...comparison } = compareThreeWay(
    path,
    { ...versions, desired },
    { overwrite: ctx.overwrite, field: kubeletFields[path] },
  )

  // An edit is not lost if the cluster file now has the same settings.
  const isEditInClusterFile =
    path === kubeletConfigPath &&
    edit?.kept === false &&
    listLostSettings(versions.written ?? '', versions.live ?? '', desired).length === 0

  // A file that predates quorate need not be set aside. It is preserved next to the new file, or in
  // the host record (guest/install/remember-host.sh).
  const predatesQuorate =
    versions.written === undefined && (isUserFile || facts.files[identityPath] === undefined)

  return {
    file,
    ...versions,
    ...comparison,
    ...(edit && !isEditInClusterFile ? { edit } : {}),
    // Never `none`, even if the live file matches. When a later part of a change is planned, the
    // facts describe the machine as it will be after the earlier part.
    action: comparison.action === 'keep' ? 'keep' : 'write',
    setAside: comparison.setAside && !predatesQuorate,
  }
}

/**
 * Finds the files on a machine whose digest is not the desired one, and decides whether to write or
 * keep each. Only these files are read.
 */
export const findDifferentFiles = (
  ctx: StepContext,
  facts: MachineFacts,
  files: readonly ManagedFile[],
): Promise<DifferentFile[]> => {
  const changedFiles = files.filter(({ path, content }) => facts.files[path] !== sha256(content))
  const userPaths = listReplacedUserFiles(changedFiles, facts)

  return Promise.all(
    changedFiles.map((file) => compareFile(ctx, facts, file, userPaths.includes(file.path))),
  )
}

/** Whether an earlier quorate version or an interrupted run has left a file without its record. */
export const hasMissingRecords = (
  { files: digests }: MachineFacts,
  files: readonly ManagedFile[],
): boolean =>
  files.some(
    (file) => !isCredential(file) && digests[recordPath(file.path)] !== sha256(file.content),
  )
