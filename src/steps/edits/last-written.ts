import { sha256 } from '../../base/sha256.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import { stampPath } from '../stamp.js'
import type { Versions } from './compare.js'

/**
 * The copy of a file as quorate last wrote it, on the same machine. guest/observe/machine-facts.sh
 * knows this directory too.
 */
export const recordPath = (path: string): string => `/var/lib/quorate/written${path}`

/** Digests of the files of the last write. A write can end between a file and its record. */
const writingPath = stampPath('writing')

const writingLine = (path: string, content: FileSpec['content']): string =>
  `${sha256(content)} ${path}\n`

export const recordOf = ({ path, content }: FileSpec): FileSpec => ({
  path: recordPath(path),
  content,
  mode: 0o600,
})

/**
 * The files with their records, for one call of `Machine.write`. In this order, no interruption
 * makes a file look edited.
 */
export const withRecords = (files: readonly FileSpec[]): FileSpec[] => [
  {
    path: writingPath,
    content: files.map(({ path, content }) => writingLine(path, content)).join(''),
    mode: 0o600,
  },
  ...files,
  ...files.map(recordOf),
]

/** Reads a file and its record. */
export const readVersions = async (
  machine: Pick<Machine, 'read'>,
  path: string,
): Promise<Omit<Versions, 'desired'>> => {
  const [live, written] = await Promise.all([machine.read(path), machine.read(recordPath(path))])
  if (live === undefined || live === written) return { live, written }
  const isOwn = (await machine.read(writingPath))?.includes(writingLine(path, live))
  return { live, written: isOwn ? live : written }
}
