import { type Instant, readClock } from '../base/clock.js'
import { describeError } from '../base/reason.js'
import { after, elapsedMs, leftMs } from './clock.js'
import type { EmitElect } from './event.js'
import type { Ending, Guard } from './guard.js'
import type { Deadlines, FromGuard } from './guard-message.js'
import type { Lock, Term } from './lock.js'
import { Sleeper } from './sleeper.js'
import { type ElectTiming, jittered } from './timing.js'

export interface TermWork {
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
  /** Aborted = end COMMAND and release the lock. */
  stop: AbortSignal
  emit: EmitElect
  /** Called after each successful renewal. */
  onRenewed(term: Term): void
  /** Runs after COMMAND has ended and before the lock is released. */
  beforeRelease(): Promise<void>
}

export interface TermResult {
  ending: Ending
  lost?: 'taken' | 'not renewed'
  /** COMMAND ended by itself, without a signal from quorate. */
  byItself: boolean
}

const deadlinesOf = (renewedAt: Instant, timing: ElectTiming): Deadlines => ({
  termAt: after(renewedAt, timing.termMs),
  killAt: after(renewedAt, timing.killMs),
})

/**
 * One period of being active: the guard starts COMMAND, and the lock is renewed until no process of
 * COMMAND runs any more. Only then is it released. Every deadline counts from the start of the last
 * successful renewal: the store cannot end the lease earlier than `ttl` after that time, however
 * long the response took.
 */
export const runTerm = async (work: TermWork): Promise<TermResult> => {
  const { lock, term, timing, guard, emit, stop } = work
  let lost: TermResult['lost']
  let over = false
  let down = false
  let forced = false

  const kill = () => {
    if (down) return
    forced = true
    guard.kill()
  }

  const sleeper = new Sleeper()

  const hear = (message: FromGuard) => {
    if (message.say === 'started') emit({ type: 'started', pid: message.pid })
    if (message.say === 'signalled') {
      if (message.why !== 'leftover') forced = true
      if (message.why === 'deadline') lost ??= 'not renewed'
      emit({ type: 'ending', signal: message.signal, why: message.why })
    }
  }

  const onStop = () => guard.stop(work.stopTimeoutMs)
  guard.on('message', hear)
  guard.start(work.command, work.env, timing.graceMs, deadlinesOf(term.renewedAt, timing))
  stop.addEventListener('abort', onStop, { once: true })
  if (stop.aborted) onStop()

  const finished = guard.ended.then(async (ending) => {
    down = true
    if (!ending.failed) emit({ type: 'ended', code: ending.code, signal: ending.signal })
    await work.beforeRelease()
    over = true
    sleeper.wakeForGood()

    return ending
  })

  let failedAt: Instant | undefined
  while (!over) {
    const waitMs = failedAt
      ? jittered(timing.renewEveryMs / 4)
      : timing.renewEveryMs - elapsedMs(term.renewedAt, readClock())
    await sleeper.sleep(waitMs)
    if (over) break

    const overMs = -leftMs(after(term.renewedAt, term.ttlMs), readClock())
    if (lost === 'taken' || overMs > 0) {
      lost ??= 'not renewed'
      kill()
      await sleeper.sleep(1000)
      if (!down) emit({ type: 'stuck', overMs: Math.max(0, overMs) })

      continue
    }

    try {
      const renewed = await lock.renew(term, { deadlineMs: timing.attemptMs })
      failedAt = undefined
      if (renewed === 'lost') {
        if (over) break
        lost = 'taken'
        kill()
      } else if (leftMs(renewed, term.renewedAt) > 0) {
        term.renewedAt = renewed
        guard.feed(deadlinesOf(renewed, timing))
        work.onRenewed(term)
      }
    } catch (error) {
      failedAt = readClock()
      const left = leftMs(after(term.renewedAt, timing.termMs), failedAt)
      emit({
        type: 'renewal-failed',
        endpoint: lock.endpoint,
        reason: describeError(error),
        leftMs: Math.round(left),
      })
    }
  }

  const ending = await finished
  stop.removeEventListener('abort', onStop)
  guard.off('message', hear)
  guard.close()
  if (lost) emit({ type: 'lost', reason: lost })
  if (lost !== 'taken') await giveUp(lock, term, lost ? () => {} : emit)

  return { ending, byItself: !forced && !ending.failed, ...(lost ? { lost } : {}) }
}

/**
 * No process of COMMAND runs any more, so other machines need not wait for the lease to expire. If
 * the store cannot be reached, the lease expires by itself.
 */
const giveUp = async (lock: Lock, term: Term, emit: EmitElect): Promise<void> => {
  for (;;) {
    try {
      await lock.release(term)
      return emit({ type: 'released' })
    } catch (error) {
      if (leftMs(after(term.renewedAt, term.ttlMs), readClock()) <= 0) {
        return emit({ type: 'release-failed', reason: describeError(error) })
      }
      await new Sleeper().sleep(jittered(100))
    }
  }
}
