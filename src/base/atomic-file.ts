// Atomic file writes: after a killed process or a power failure, a reader finds either the complete
// file or none. A new file is written next to its final path, flushed to disk and renamed. Then the
// directory is flushed; otherwise a power failure could undo the rename.

import { randomBytes } from 'node:crypto'
import { type FileHandle, link, open, readdir, rename, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { isRunning } from './is-running.js'
import { discardError, fallBackTo } from './trace.js'

export interface WriteOptions {
  /** Default 0600. */
  mode?: number
  /**
   * False for files that have no meaning after a power failure, such as process ids: no flush to
   * the disk. Default true.
   */
  durable?: boolean
}

/** A temporary name for an unfinished file or directory, on the same file system as `path`. */
export const generateTempPath = (path: string): string =>
  `${path}.new-${process.pid}-${randomBytes(4).toString('hex')}`

/**
 * Deletes the temporary files that a killed process left next to `path`. They may contain secrets.
 */
export const removeAbandonedTempFiles = async (path: string): Promise<void> => {
  const directory = dirname(path)
  const prefix = `${basename(path)}.new-`

  for (const name of await readdir(directory).catch(fallBackTo([]))) {
    const pid = name.startsWith(prefix) ? Number.parseInt(name.slice(prefix.length), 10) : 0
    if (pid > 0 && !isRunning(pid)) {
      await rm(join(directory, name), { recursive: true, force: true })
    }
  }
}

/** Flushes a file, or the names in a directory, to the disk. */
export const syncPath = async (path: string): Promise<void> => {
  const handle = await open(path, 'r')
  await handle.sync().finally(() => handle.close())
}

/** Renames a finished file to its final path and replaces an existing file. */
export const moveIntoPlace = async (from: string, to: string): Promise<void> => {
  await syncPath(from)
  await rename(from, to)
  await syncPath(dirname(to))
}

/** Adds the path to a "disk full" error, because Node.js omits it from write errors. */
export const withErrorPath = (error: unknown, path: string): unknown => {
  const { code, path: reportedPath } = (error ?? {}) as NodeJS.ErrnoException
  const isDiskFull = code === 'ENOSPC' || code === 'EDQUOT'
  if (!isDiskFull || reportedPath !== undefined) return error

  return Object.assign(error as Error, { path })
}

/**
 * Writes a temporary file next to `path`, then calls `commit`, which renames it. Removes the
 * temporary file if either fails.
 */
const writeViaTempFile = async <T>(
  path: string,
  mode: number,
  fill: (file: FileHandle) => Promise<T>,
  commit: (tempPath: string) => Promise<void>,
) => {
  const tempPath = generateTempPath(path)

  try {
    const file = await open(tempPath, 'wx', mode)
    const result = await fill(file).finally(() => file.close())
    await commit(tempPath)
    return result
  } catch (error) {
    await rm(tempPath, { force: true }).catch(fallBackTo(undefined))
    throw withErrorPath(error, path)
  }
}

/** Replaces a file with what `fill` writes. If `fill` throws, the old file stays. */
export const fillFile = <T>(
  path: string,
  fill: (file: FileHandle) => Promise<T>,
  options: WriteOptions = {},
): Promise<T> =>
  writeViaTempFile(path, options.mode ?? 0o600, fill, (tempPath) =>
    options.durable === false ? rename(tempPath, path) : moveIntoPlace(tempPath, path),
  )

/** Replaces the content of a file. */
export const replaceFile = (
  path: string,
  content: string | Uint8Array,
  options?: WriteOptions,
): Promise<void> => fillFile(path, (file) => file.writeFile(content), options)

/**
 * Creates a file with mode 0600. Returns false if it exists already: of several processes, exactly
 * one succeeds.
 */
export const createFile = async (path: string, content: string): Promise<boolean> => {
  const commit = async (tempPath: string): Promise<void> => {
    await syncPath(tempPath)
    // Unlike a rename, a hard link fails if the file exists.
    await link(tempPath, path)
    await rm(tempPath)
    await syncPath(dirname(path))
  }

  try {
    await writeViaTempFile(path, 0o600, (file) => file.writeFile(content), commit)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') {
      discardError(error)
      return false
    }

    throw error
  }
}
