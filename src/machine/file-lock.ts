// Inter-process locks for macOS, which does not have the abstract sockets that process-lock.ts
// uses. Its open(2) can take a flock(2) lock, which is released when the process exits.

import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { pause } from '../base/clock.js'
import { discardError } from '../base/trace.js'

// O_SHLOCK and O_EXLOCK from <sys/fcntl.h>. Node has no constants for them.
const sharedLock = 0x10
const exclusiveLock = 0x20

/**
 * Undefined if another process has a lock that conflicts. The file stays, because a process may be
 * about to lock it.
 */
const openLocked = (name: string, lockFlag: number): Promise<FileHandle | undefined> =>
  open(
    `/tmp/${name}`,
    constants.O_RDONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK | lockFlag,
    0o644,
  ).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EAGAIN') throw error
    discardError(error)
    return undefined
  })

export const isFileLockHeld = async (name: string): Promise<boolean> => {
  const file = await openLocked(name, sharedLock)
  await file?.close()
  return file === undefined
}

/** Keeps the handles reachable, because Node closes a file when its handle is garbage collected. */
const lockedFiles = new Set<FileHandle>()

/** Returns the function that releases the lock, or undefined if another process holds it. */
export const tryFileLock = async (name: string): Promise<(() => Promise<void>) | undefined> => {
  const file = await openLocked(name, exclusiveLock)
  if (file) {
    lockedFiles.add(file)
    return () => file.close().finally(() => lockedFiles.delete(file))
  }

  if (await isFileLockHeld(name)) return undefined

  // The conflict was the brief shared lock of another process in `isFileLockHeld`.
  await pause(10)
  return tryFileLock(name)
}
