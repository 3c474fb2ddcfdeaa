import type { Machine } from '../../machine/machine.js'
import { shellQuote } from '../../machine/process.js'
import type { FileSpec } from '../../model/managed-file.js'
import { kubeletKubeconfig, type ManagedFile } from '../../model/managed-file.js'
import { stampPath } from '../stamp.js'
import { recordOf, recordPath, withRecords } from './last-written.js'
import { type DifferentFile, isCredential } from './managed-files.js'

/**
 * The files of a machine before a change, until its units are healthy with the new ones. So a run
 * can take back what a killed one wrote.
 */
export const previousPath = stampPath('previous-files')

export interface PreviousFile extends Omit<ManagedFile, 'content'> {
  /** Undefined if the file did not exist. */
  live?: string | undefined
  written?: string | undefined
}

/** Of the files that did not exist, only these have an effect by themselves. */
const isDropIn = ({ path }: ManagedFile): boolean => path.includes('.service.d/')

/**
 * Without certificates and keys, because other machines may already depend on the new ones.
 * `earlier` comes from an interrupted run.
 */
export const previousOf = (
  changed: readonly DifferentFile[],
  earlier: readonly PreviousFile[],
): PreviousFile[] => [
  ...earlier,
  ...changed
    .filter(
      ({ file }) =>
        !isCredential(file) &&
        file.path !== kubeletKubeconfig &&
        !earlier.some(({ path }) => path === file.path),
    )
    .filter(({ file, live }) => live !== undefined || isDropIn(file))
    .map(({ file: { content: _, ...file }, live, written }) => ({ ...file, live, written })),
]

export const previousFile = (files: readonly PreviousFile[]): FileSpec => ({
  path: previousPath,
  content: JSON.stringify(files),
  mode: 0o600,
})

export const readPrevious = async (machine: Machine): Promise<PreviousFile[]> =>
  JSON.parse((await machine.read(previousPath)) || '[]')

/**
 * Writes the previous files with their records, so that an edit is an edit again. Removes those
 * that did not exist.
 */
export const restorePrevious = async (
  machine: Machine,
  files: readonly PreviousFile[],
): Promise<void> => {
  const existed = files.flatMap(({ live, written = live, ...file }) =>
    live === undefined ? [] : [{ ...file, content: live, written }],
  )
  const edited = existed.filter(({ content, written }) => content !== written)
  await machine.write([
    ...withRecords(existed.filter((file) => !edited.includes(file))),
    ...edited.flatMap((file) => [file, recordOf({ path: file.path, content: file.written ?? '' })]),
  ])

  const added = files
    .filter(({ live }) => live === undefined)
    .flatMap(({ path }) => [path, recordPath(path)])
  if (added.length > 0) await machine.sh(`rm -f ${added.map(shellQuote).join(' ')}`)
}
