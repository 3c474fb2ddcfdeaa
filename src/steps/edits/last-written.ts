import { sha256 } from '../../base/sha256.js'
import type { Machine } from '../../machine/machine.js'
import { type FileSpec, recordsDirectory } from '../../model/managed-file.js'
import { stampPath } from '../stamp.js'
import type { ContentVersions } from './compare.js'

/**
 * Returns the path of a file's record: a copy of the file as quorate last wrote it, kept on the
 * same machine to detect manual edits.
 */
export const recordPath = (path: string): string => recordsDirectory + path

/**
 * A journal with the file digests of the last write. It identifies quorate's own content if the
 * write was interrupted between a file and its record.
 */
const journalPath = stampPath('writing')

const formatJournalLine = (path: string, content: FileSpec['content']): string =>
  `${sha256(content)} ${path}\n`

export const toRecordFile = ({ path, content }: FileSpec): FileSpec => ({
  path: recordPath(path),
  content,
  mode: 0o600,
})

/**
 * Adds the journal and the records to the files of one `Machine.write` call. They are ordered so
 * that an interruption never makes a file look edited.
 */
export const withRecords = (files: readonly FileSpec[]): FileSpec[] => [
  {
    path: journalPath,
    content: files.map(({ path, content }) => formatJournalLine(path, content)).join(''),
    mode: 0o600,
  },
  ...files,
  ...files.map(toRecordFile),
]

/** Reads a file and its record. */
export const readFileVersions = async (
  machine: Pick<Machine, 'read'>,
  path: string,
): Promise<Omit<ContentVersions, 'desired'>> => {
  const [live, written] = await Promise.all([machine.read(path), machine.read(recordPath(path))])
  if (live === undefined || live === written) return { live, written }

  const journal = await machine.read(journalPath)
  const isWrittenByQuorate = journal?.includes(formatJournalLine(path, live))
  return { live, written: isWrittenByQuorate ? live : written }
}
