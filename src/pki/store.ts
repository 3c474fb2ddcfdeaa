// Writes private files on this computer: directories 0700, files 0600, atomically. Each function
// throws keys-not-written if writing fails.

import { mkdir, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import {
  createFile as create,
  generateTempPath,
  replaceFile as replace,
  syncPath,
} from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { fallBackTo } from '../base/trace.js'
import { problemError } from '../model/problem.js'

const toWriteError = (path: string, cause: unknown): Error =>
  problemError('keys-not-written', { path, reason: describeError(cause) }, { cause })

/** Replaces a file atomically. */
export const replaceFile = async (path: string, content: string): Promise<void> => {
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await replace(path, content)
  } catch (cause) {
    throw toWriteError(path, cause)
  }
}

/** Creates a file. Returns false if another process was faster; its file stays. */
export const createFile = async (path: string, content: string): Promise<boolean> => {
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    return await create(path, content)
  } catch (cause) {
    throw toWriteError(path, cause)
  }
}

/**
 * Creates a directory with all its files atomically. Returns false if another process was faster.
 */
export const createDirectory = async (
  path: string,
  files: Record<string, string>,
): Promise<boolean> => {
  const scratch = generateTempPath(path)
  try {
    for (const [name, content] of Object.entries(files)) {
      await replaceFile(`${scratch}/${name}`, content)
    }
    await rename(scratch, path)
    await syncPath(dirname(path))

    return true
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code
    if (code === 'ENOTEMPTY' || code === 'EEXIST') return false
    throw cause instanceof Error && cause.name === 'ProblemError'
      ? cause
      : toWriteError(path, cause)
  } finally {
    await rm(scratch, { recursive: true, force: true }).catch(fallBackTo(undefined))
  }
}
