// Edits the user's cluster file for commands such as `machine add`. The edit is validated in memory
// and saved separately, so that a refused change leaves the file untouched.

import { realpath, stat } from 'node:fs/promises'
import { fillFile } from '../../base/atomic-file.js'
import { inputLimits } from '../../base/input-limits.js'
import { readTextFile } from '../../base/text.js'
import { fallBackTo } from '../../base/trace.js'
import { loadLocated } from '../../config/load.js'
import type { Cluster } from '../../model/cluster.js'
import {
  combineProblems,
  type Problem,
  type ProblemError,
  problemError,
} from '../../model/problem.js'
import { refuseObservedName } from '../access/load.js'
import { findRecordedHost } from '../state/recorded-hosts.js'
import { findRecordedSpecs } from '../state/recorded-specs.js'

export interface EditedFile {
  cluster: Cluster
  /** The cluster before the edit. */
  inFile: Cluster
  /**
   * Writes the edited text atomically, once. Does nothing if the text is unchanged. Throws
   * file-edited-meanwhile if the file has changed since it was read.
   */
  save(): Promise<void>
}

/** Turns validation errors into a more specific error, if there is one. */
type ExplainErrors = (errors: readonly Problem[]) => ProblemError | undefined

const readText = (file: string): Promise<string> =>
  readTextFile(file, inputLimits.clusterFileBytes).catch((error: NodeJS.ErrnoException) => {
    throw problemError('file-access-failed', { file, reason: error.message }, { cause: error })
  })

const loadValidCluster = async (
  file: string,
  text: string,
  explain?: ExplainErrors,
): Promise<Cluster> => {
  const { cluster, problems } = await loadLocated(
    text,
    file,
    findRecordedHost(),
    findRecordedSpecs(),
  )
  const errors = problems.filter((problem) => problem.severity === 'error')
  if (cluster && errors.length === 0) return cluster

  throw explain?.(errors) ?? combineProblems(errors)
}

/** Preserves the file's mode and owner, and a symbolic link to it. */
const replaceContent = async (file: string, text: string): Promise<void> => {
  const path = await realpath(file)
  const { mode, uid, gid } = await stat(path)

  await fillFile(path, async (handle) => {
    await handle.writeFile(text)
    // Under sudo, this keeps the file with its user. Without sudo, chown may be denied.
    await handle.chown(uid, gid).catch(fallBackTo(undefined))
    await handle.chmod(mode & 0o777)
  })
}

/**
 * Edits the text of a cluster file and validates the result. Throws the errors in the new text, or
 * the error that `explain` returns for them. Changes nothing on disk until `save`.
 */
export const editClusterFile = async (
  file: string,
  edit: (text: string, cluster: Cluster) => string,
  explain: ExplainErrors = () => undefined,
): Promise<EditedFile> => {
  await refuseObservedName(file)
  const originalText = await readText(file)
  const inFile = await loadValidCluster(file, originalText)

  const editedText = edit(originalText, inFile)
  const cluster = await loadValidCluster(file, editedText, explain)
  let isSaved = editedText === originalText

  const save = async (): Promise<void> => {
    // A change calls this once per round, and only the first call must write.
    if (isSaved) return

    const currentText = await readText(file)
    if (currentText !== originalText) throw problemError('file-edited-meanwhile', { file })

    await replaceContent(file, editedText)
    isSaved = true
  }

  return { cluster, inFile, save }
}
