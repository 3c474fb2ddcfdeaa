import { mkdir, readFile, unlink } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { fallBackTo } from '../base/trace.js'
import { isProcessLockHeld, tryProcessLock } from '../machine/process-lock.js'
import { buildLockedError, buildLockOwner, type LockOwner, parseLockOwner } from './lock-owner.js'

export interface Lock {
  owner: LockOwner
  release(): Promise<void>
}

const readOwner = (path: string): Promise<LockOwner | undefined> =>
  readFile(path, 'utf8').then(parseLockOwner, fallBackTo(undefined))

/** Throws cluster-locked if `takeLock` would. Changes nothing. */
export const requireFreeLock = async (path: string, now: () => Date): Promise<void> => {
  if (await isProcessLockHeld(resolve(path))) throw buildLockedError(await readOwner(path), now())
}

/**
 * Takes the local lock of a cluster, which is released when the process exits for any reason. The
 * file at `path` only records the owner. Throws cluster-locked with owner and age if another
 * process holds the lock.
 */
export const takeLock = async (path: string, command: string, now: () => Date): Promise<Lock> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const processLock = await tryProcessLock(resolve(path))
  if (!processLock) throw buildLockedError(await readOwner(path), now())

  const owner = buildLockOwner(command, now())
  try {
    await replaceFile(path, JSON.stringify(owner), { durable: false })
  } catch (error) {
    await processLock.release()
    throw error
  }

  return {
    owner,
    release: async () => {
      await unlink(path).catch(fallBackTo(undefined))
      await processLock.release()
    },
  }
}
