import { hostname, userInfo } from 'node:os'
import { discardError } from '../base/trace.js'
import { type ProblemError, problemError } from '../model/problem.js'

/** The process that holds the lock of a cluster, for messages. */
export interface LockOwner {
  user: string
  host: string
  pid: number
  /** The quorate command that the process runs. */
  verb: string
  since: string
}

export const buildLockOwner = (command: string, now: Date): LockOwner => ({
  user: userInfo().username,
  host: hostname(),
  pid: process.pid,
  verb: command,
  since: now.toISOString(),
})

/**
 * Undefined if the owner was not written completely, for example because the lock was taken a
 * moment ago.
 */
export const parseLockOwner = (text: string): LockOwner | undefined => {
  try {
    const owner = JSON.parse(text) as Partial<LockOwner>
    const isComplete = owner.pid && owner.user && owner.host && owner.verb && owner.since
    return isComplete ? (owner as LockOwner) : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

export const buildLockedError = (owner: LockOwner | undefined, now: Date): ProblemError => {
  if (!owner) return problemError('cluster-locked-by-unknown')

  const { user, host, pid, verb, since } = owner
  const ageMs = now.getTime() - Date.parse(since)
  const ageS = Math.max(0, Math.round(ageMs / 1000))

  return problemError('cluster-locked', { user, host, pid, verb, ageS })
}
