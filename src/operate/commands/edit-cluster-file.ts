import { readFile, realpath, stat } from 'node:fs/promises'
import { fillFile } from '../../base/atomic-file.js'
import { fallBackTo } from '../../base/trace.js'
import { loadLocated } from '../../config/load.js'
import type { Cluster } from '../../model/cluster.js'
import { type Problem, ProblemError, problemError } from '../../model/problem.js'
import { refuseObservedName } from '../access/load.js'
import { findRecordedHost } from '../state/recorded-hosts.js'

export interface EditedFile {
  cluster: Cluster
  /** The cluster before the edit. */
  inFile: Cluster
  /**
   * Writes the edited text atomically, once, and keeps mode and owner of the file, and a symbolic
   * link to it. Does nothing if the text is unchanged. Throws file-edited-meanwhile if the file has
   * another text than before.
   */
  save(): Promise<void>
}

/**
 * Edits the text of a cluster file and validates the result. Throws the errors in the new text, or
 * the error that `explain` returns for them. Changes nothing on disk until `save`.
 */
export const editClusterFile = async (
  file: string,
  edit: (text: string, cluster: Cluster) => string,
  explain: (errors: readonly Problem[]) => ProblemError | undefined = () => undefined,
): Promise<EditedFile> => {
  const load = async (
    text: string,
    reason?: (errors: readonly Problem[]) => ProblemError | undefined,
  ): Promise<Cluster> => {
    const { cluster, problems } = await loadLocated(text, file, findRecordedHost())
    const errors = problems.filter((problem) => problem.severity === 'error')
    if (cluster && errors.length === 0) return cluster
    throw reason?.(errors) ?? new AggregateError(errors.map((error) => new ProblemError(error)))
  }

  const read = (): Promise<string> =>
    readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
      throw problemError('file-access-failed', { file, reason: error.message }, { cause: error })
    })

  await refuseObservedName(file)
  const before = await read()
  const inFile = await load(before)
  const text = edit(before, inFile)
  const cluster = await load(text, explain)
  let isSaved = text === before

  const save = async (): Promise<void> => {
    // Each part of a change saves the file.
    if (isSaved) return
    if ((await read()) !== before) throw problemError('file-edited-meanwhile', { file })

    const path = await realpath(file)
    const { mode, uid, gid } = await stat(path)
    await fillFile(path, async (written) => {
      await written.writeFile(text)
      // With sudo, the file still belongs to its user. Without it, the owner may not be changed.
      await written.chown(uid, gid).catch(fallBackTo(undefined))
      await written.chmod(mode & 0o777)
    })

    isSaved = true
  }

  return { cluster, inFile, save }
}
