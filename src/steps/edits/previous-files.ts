import type { Machine } from '../../machine/machine.js'
import { shellQuote } from '../../machine/process.js'
import type { FileSpec } from '../../model/managed-file.js'
import { kubeletKubeconfig, type ManagedFile } from '../../model/managed-file.js'
import { stampPath } from '../stamp.js'
import { recordPath, toRecordFile, withRecords } from './last-written.js'
import { type DifferentFile, isCredential } from './managed-files.js'

/**
 * The rollback file. It holds a machine's files as they were before a change, until its units are
 * healthy with the new ones. This lets a later run roll back what a killed run wrote.
 */
export const rollbackFilePath = stampPath('previous-files')

export interface PreviousFile extends Omit<ManagedFile, 'content'> {
  /** The content before the change. Undefined if the file did not exist. */
  live?: string | undefined
  /** The content of the file's record before the change. */
  written?: string | undefined
}

/** A rollback deletes new systemd drop-ins, because no other new file takes effect by itself. */
const isDropIn = ({ path }: ManagedFile): boolean => path.includes('.service.d/')

/**
 * Collects the files to restore if a change fails. Certificates and keys are left out, because
 * other machines may already depend on the new ones. `savedFiles` come from an interrupted run and
 * take precedence.
 */
export const collectPreviousFiles = (
  changedFiles: readonly DifferentFile[],
  savedFiles: readonly PreviousFile[],
): PreviousFile[] => {
  const files = [...savedFiles]

  for (const { file, live, written } of changedFiles) {
    if (isCredential(file) || file.path === kubeletKubeconfig) continue
    if (savedFiles.some(({ path }) => path === file.path)) continue
    if (live === undefined && !isDropIn(file)) continue

    const { content: _, ...attributes } = file
    files.push({ ...attributes, live, written })
  }

  return files
}

export const buildRollbackFile = (files: readonly PreviousFile[]): FileSpec => ({
  path: rollbackFilePath,
  content: JSON.stringify(files),
  mode: 0o600,
})

export const readPreviousFiles = async (machine: Machine): Promise<PreviousFile[]> =>
  JSON.parse((await machine.read(rollbackFilePath)) || '[]')

/**
 * Restores the previous files together with their records, so that a manual edit is still detected
 * as one. Removes the files that did not exist before.
 */
export const restorePreviousFiles = async (
  machine: Machine,
  files: readonly PreviousFile[],
): Promise<void> => {
  const uneditedFiles: FileSpec[] = []
  const editedFilesAndRecords: FileSpec[] = []

  for (const { live, written = live, ...attributes } of files) {
    if (live === undefined) continue

    const file = { ...attributes, content: live, written }
    if (live === written) uneditedFiles.push(file)
    else editedFilesAndRecords.push(file, toRecordFile({ path: file.path, content: written ?? '' }))
  }

  await machine.write([...withRecords(uneditedFiles), ...editedFilesAndRecords])

  const addedPaths = files
    .filter(({ live }) => live === undefined)
    .flatMap(({ path }) => [path, recordPath(path)])
  if (addedPaths.length > 0) {
    await machine.sh(`rm -f ${addedPaths.map(shellQuote).join(' ')}`)
  }
}
