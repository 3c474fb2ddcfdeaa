// One term of `quorate elect` as the leader: a watchdog process (the guard) starts the user's
// command (COMMAND), and the lock is renewed until all of its processes have exited. Only then is
// the lock released.

import { type Instant, readClock } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { addToInstant, getMsBetween, getMsUntil } from './clock.js'
import type { EmitElect } from './event.js'
import type { ElectedCommandExit, Guard } from './guard.js'
import type { Deadlines, FromGuard } from './guard-message.js'
import type { Lock, Term } from './lock.js'
import { Sleeper } from './sleeper.js'
import { type ElectTiming, withRetryJitter } from './timing.js'

export interface TermOptions {
  lock: Lock
  term: Term
  timing: ElectTiming
  guard: Guard
  command: readonly string[]
  env: NodeJS.ProcessEnv
  /**
   * Time for COMMAND between SIGTERM and SIGKILL after a requested stop. The lock is held
   * meanwhile.
   */
  stopTimeoutMs: number
  /** Abort to stop COMMAND and release the lock. */
  stop: AbortSignal
  emit: EmitElect
  /** Called after each successful renewal. */
  onRenewed(term: Term): void
  /** Runs after COMMAND has exited and before the lock is released. */
  beforeRelease(): Promise<void>
}

export interface TermResult {
  ending: ElectedCommandExit
  /** Set if the lock was lost: the store said so ('taken'), or no renewal succeeded in time. */
  lost?: 'taken' | 'not renewed'
  /** Whether COMMAND exited on its own, without a signal from quorate. */
  exitedOnItsOwn: boolean
}

const calculateDeadlines = (renewedAt: Instant, timing: ElectTiming): Deadlines => ({
  termAt: addToInstant(renewedAt, timing.termMs),
  killAt: addToInstant(renewedAt, timing.killMs),
})

/**
 * Runs the term to its end. Every deadline counts from the start
 * of the last successful renewal, because the store cannot expire the lease earlier than one TTL
 * after that, however long the response took.
 */
export const runTerm = async (options: TermOptions): Promise<TermResult> => {
  const { lock, term, timing, guard, emit, stop } = options
  let lossReason: TermResult['lost']
  let isTermOver = false
  let hasCommandExited = false
  let wasSignalled = false

  const kill = () => {
    if (hasCommandExited) return
    wasSignalled = true
    guard.kill()
  }

  const sleeper = new Sleeper()

  const onGuardMessage = (message: FromGuard) => {
    if (message.say === 'started') emit({ type: 'started', pid: message.pid })
    if (message.say === 'signalled') {
      if (message.why !== 'leftover') wasSignalled = true
      if (message.why === 'deadline') lossReason ??= 'not renewed'
      emit({ type: 'ending', signal: message.signal, why: message.why })
    }
  }

  const onStop = () => guard.stop(options.stopTimeoutMs)
  guard.on('message', onGuardMessage)
  guard.start(
    options.command,
    options.env,
    timing.graceMs,
    calculateDeadlines(term.renewedAt, timing),
  )
  stop.addEventListener('abort', onStop, { once: true })
  if (stop.aborted) onStop()

  const completion = guard.ended.then(async (exit) => {
    hasCommandExited = true
    if (!exit.failed) emit({ type: 'ended', code: exit.code, signal: exit.signal })
    await options.beforeRelease()
    isTermOver = true
    sleeper.interrupt()

    return exit
  })

  let failedAt: Instant | undefined
  while (!isTermOver) {
    const waitMs = failedAt
      ? withRetryJitter(timing.renewEveryMs / 4)
      : timing.renewEveryMs - getMsBetween(term.renewedAt, readClock())
    await sleeper.sleep(waitMs)
    if (isTermOver) break

    const pastExpiryMs = -getMsUntil(addToInstant(term.renewedAt, term.ttlMs), readClock())
    if (lossReason === 'taken' || pastExpiryMs > 0) {
      lossReason ??= 'not renewed'
      kill()
      await sleeper.sleep(1000)
      if (!hasCommandExited) emit({ type: 'stuck', overMs: Math.max(0, pastExpiryMs) })

      continue
    }

    try {
      const renewal = await lock.renew(term, { deadlineMs: timing.attemptMs })
      failedAt = undefined
      if (renewal === 'lost') {
        if (isTermOver) break
        lossReason = 'taken'
        kill()
      } else if (getMsUntil(renewal, term.renewedAt) > 0) {
        term.renewedAt = renewal
        guard.feed(calculateDeadlines(renewal, timing))
        options.onRenewed(term)
      }
    } catch (error) {
      failedAt = readClock()
      const remainingMs = getMsUntil(addToInstant(term.renewedAt, timing.termMs), failedAt)
      emit({
        type: 'renewal-failed',
        endpoint: lock.endpoint,
        reason: describeError(error),
        leftMs: Math.round(remainingMs),
      })
    }
  }

  const exit = await completion
  stop.removeEventListener('abort', onStop)
  guard.off('message', onGuardMessage)
  guard.close()

  if (lossReason) emit({ type: 'lost', reason: lossReason })
  if (lossReason !== 'taken') await releaseWithRetries(lock, term, lossReason ? () => {} : emit)

  return {
    ending: exit,
    exitedOnItsOwn: !wasSignalled && !exit.failed,
    ...(lossReason ? { lost: lossReason } : {}),
  }
}

/**
 * Releases the lock, so that other machines need not wait for the lease to expire. Retries until
 * the lease would have expired anyway.
 */
const releaseWithRetries = async (lock: Lock, term: Term, emit: EmitElect): Promise<void> => {
  for (;;) {
    try {
      await lock.release(term)
      return emit({ type: 'released' })
    } catch (error) {
      if (getMsUntil(addToInstant(term.renewedAt, term.ttlMs), readClock()) <= 0) {
        return emit({ type: 'release-failed', reason: describeError(error) })
      }
      await new Sleeper().sleep(withRetryJitter(100))
    }
  }
}
