import { mkdir, readFile, unlink } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { fallBackTo } from '../base/trace.js'
import { tryProcessLock } from '../machine/process-lock.js'
import { type LockOwner, lockedBy, parseOwner, thisProcess } from './lock-owner.js'

export interface Lock {
  owner: LockOwner
  release(): Promise<void>
}

/**
 * Takes the lock of a cluster on this computer. It is released when its process ends for any
 * reason. The file next to it only contains the owner. Throws cluster-locked with owner and age if
 * another process holds it.
 */
export const takeLock = async (path: string, verb: string, now: () => Date): Promise<Lock> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const held = await tryProcessLock(resolve(path))
  if (!held) {
    throw lockedBy(await readFile(path, 'utf8').then(parseOwner, fallBackTo(undefined)), now())
  }

  const owner = thisProcess(verb, now())
  await replaceFile(path, JSON.stringify(owner), { durable: false }).catch(
    async (error: unknown) => {
      await held.release()
      throw error
    },
  )

  return {
    owner,
    release: async () => {
      await unlink(path).catch(fallBackTo(undefined))
      await held.release()
    },
  }
}
