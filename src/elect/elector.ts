import { readClock } from '../base/clock.js'
import { describeError } from '../base/reason.js'
import { EtcdError } from '../client/etcd-error.js'
import { ApiError } from '../client/kubernetes-error.js'
import { ProblemError, problemError } from '../model/problem.js'
import { after, leftMs } from './clock.js'
import type { EmitElect } from './event.js'
import { type Ending, Guard } from './guard.js'
import { type HookCommands, Hooks } from './hooks.js'
import type { Claimant, Holder, Lock, Term } from './lock.js'
import { endOrphans } from './orphans.js'
import { type ElectStatus, writeStatus } from './status-file.js'
import { runTerm } from './term.js'
import { electTiming, jittered } from './timing.js'

export interface ElectOptions {
  lock: Lock
  /** Name of the lock, for messages and for COMMAND. */
  name: string
  claimant: Claimant
  ttlMs: number
  graceMs?: number
  stopTimeoutMs: number
  command: readonly string[]
  env: NodeJS.ProcessEnv
  /** Return to standby after COMMAND ended by itself. */
  keep: boolean
  hooks: HookCommands
  statusFile?: string
  /** Aborted = release the lock and end. */
  signal: AbortSignal
  emit: EmitElect
}

/** Interval for repeated warnings while the store is unreachable. */
const reportAgainMs = 30_000

/** Errors that a retry does not solve, if they are the first response. */
const hopeless = (error: unknown): boolean =>
  (error instanceof ApiError && [400, 401, 403, 404].includes(error.status)) ||
  (error instanceof EtcdError &&
    ['PERMISSION_DENIED', 'UNAUTHENTICATED', 'UNIMPLEMENTED', 'INVALID_ARGUMENT'].includes(
      error.codeName,
    )) ||
  (error instanceof ProblemError && error.problem.code.startsWith('Q79'))

/**
 * Takes part in an election until COMMAND has ended (or, with `keep`, forever), or until `signal`
 * aborts. Returns how COMMAND ended; undefined = it was not running. Throws
 * elected-command-not-started, lock-store-unsupported, status-file-not-written, and the first
 * response of the store if that is an error. If the store cannot be reached, it retries.
 */
export const elect = async (options: ElectOptions): Promise<Ending | undefined> =>
  new Elector(options).run()

class Elector {
  readonly #options: ElectOptions
  readonly #hooks: Hooks
  #guard: Guard | undefined
  #holder = ''
  #everAnswered = false
  #everWritten = false
  #warned = false

  constructor(options: ElectOptions) {
    const { env, hooks, emit } = options
    this.#options = options
    this.#hooks = new Hooks(hooks, env, emit)
  }

  async run(): Promise<Ending | undefined> {
    const { signal, keep, lock } = this.#options
    let restMs = 500
    this.#report({})
    this.#endOrphans()

    try {
      while (!signal.aborted) {
        const term = await this.#campaign()
        if (!term) break

        const begun = performance.now()
        const { ending, byItself } = await this.#serve(term)
        if (ending.failed && !ending.late) {
          throw problemError('elected-command-not-started', {
            command: this.#options.command[0] ?? '',
            reason: ending.failed,
          })
        }

        if (signal.aborted) return ending
        if (!byItself) continue
        if (!keep) return ending

        // Gives other machines the chance to take over. If COMMAND keeps failing, the pause grows.
        restMs = performance.now() - begun > 60_000 ? 500 : Math.min(30_000, restMs * 2)
        await this.#rest(jittered(restMs))
      }

      return undefined
    } finally {
      this.#guard?.close()
      lock.close()
    }
  }

  /**
   * Called at the start, so that no process of an earlier elector runs on while this one is on
   * standby, and again before COMMAND starts, because a process may have been exiting during the
   * first call.
   */
  #endOrphans(): void {
    const pids = endOrphans(this.#options.name)
    if (pids.length > 0) this.#options.emit({ type: 'orphans-ended', pids })
  }

  #newGuard(): Guard {
    const guard = new Guard()
    guard.on('message', (message) => {
      if (message.say !== 'ready' || message.deathSignal || this.#warned) return
      this.#warned = true
      this.#options.emit({ type: 'no-death-signal' })
    })

    return guard
  }

  #rest(ms: number): Promise<void> {
    const { signal } = this.#options
    return new Promise((resolve) => {
      const done = () => {
        clearTimeout(timer)
        signal.removeEventListener('abort', done)
        resolve()
      }

      const timer = setTimeout(done, ms)
      signal.addEventListener('abort', done, { once: true })
    })
  }

  /** Waits until this process holds the lock. undefined = stopped. */
  async #campaign(): Promise<Term | undefined> {
    const { lock, signal, emit, ttlMs } = this.#options
    let restMs = 50
    let reportedAt = Number.NEGATIVE_INFINITY

    while (!signal.aborted) {
      try {
        // Started in advance, so that a takeover does not wait for the start of a process.
        if (!this.#guard?.usable) this.#guard = this.#newGuard()
        await this.#guard.ready
        await lock.untilFree((holder) => this.#see(holder), signal)

        const term = await lock.take()
        this.#everAnswered = true
        restMs = 50
        reportedAt = Number.NEGATIVE_INFINITY

        if (!term) {
          await this.#rest(jittered(10))
        }
        // If half of the lease is already over, this machine was suspended: too late to start
        // COMMAND.
        else if (
          leftMs(after(term.renewedAt, term.ttlMs / 2), readClock()) > 0 &&
          !signal.aborted
        ) {
          return term
        } else {
          await lock.release(term)
        }
      } catch (error) {
        if (signal.aborted) return undefined
        if (hopeless(error) && !this.#everAnswered) throw error

        if (performance.now() - reportedAt > reportAgainMs) {
          reportedAt = performance.now()
          emit({ type: 'unreachable', endpoint: lock.endpoint, reason: describeError(error) })
        }

        await this.#rest(jittered(restMs))
        restMs = Math.min(restMs * 2, ttlMs, 5000)
      }
    }

    return undefined
  }

  #see(holder: Holder | undefined): void {
    this.#everAnswered = true
    // A Lease has its token only after the first renewal. Wait for it, to report the holder once
    // instead of twice.
    if (holder?.instance && !holder.token) return

    const known = holder ? `${holder.instance ?? holder.identity} ${holder.token ?? ''}` : 'nobody'
    if (known === this.#holder) return

    this.#holder = known
    this.#options.emit({ type: 'standing-by', ...(holder ? { holder } : {}) })
    this.#report({
      ...(holder
        ? { holder: holder.identity, ...(holder.token ? { token: holder.token } : {}) }
        : {}),
    })

    if (holder) {
      void this.#hooks.run('on-change', this.#about('standby', holder.identity, holder.token ?? ''))
    }
  }

  #about(role: ElectStatus['role'], holder: string, token: string): Record<string, string> {
    const { name, claimant } = this.#options
    return {
      QUORATE_LOCK: name,
      QUORATE_IDENTITY: claimant.identity,
      QUORATE_ROLE: role,
      QUORATE_HOLDER: holder,
      QUORATE_FENCING_TOKEN: token,
    }
  }

  async #serve(term: Term): ReturnType<typeof runTerm> {
    const { lock, claimant, command, env, stopTimeoutMs, signal, emit, statusFile, graceMs } =
      this.#options
    const about = this.#about('active', claimant.identity, term.token)
    const guard = this.#guard?.usable ? this.#guard : this.#newGuard()
    this.#guard = undefined
    this.#holder = ''

    let pid: number | undefined
    let isOver = false

    const active = (): void => {
      // The message of the guard, or the answer to a renewal, can arrive after the end of a short
      // term.
      if (isOver) return

      const { monoMs, bootMs } = after(term.renewedAt, term.ttlMs)
      const now = readClock()
      const leaseEnds = new Date(Date.now() + leftMs({ monoMs, bootMs }, now)).toISOString()

      const more = {
        holder: claimant.identity,
        token: term.token,
        leaseEnds,
        leaseEndsBootMs: bootMs,
        ...(pid ? { pid } : {}),
      }

      this.#report(more, 'active')
    }

    guard.on('message', (message) => {
      if (message.say !== 'started') return
      pid = message.pid
      active()
    })

    this.#endOrphans()
    emit({ type: 'elected', token: term.token, ttlMs: term.ttlMs })
    active()
    void this.#hooks.run('on-elected', about)
    void this.#hooks.run('on-change', about)

    const ends = after(term.renewedAt, term.ttlMs)
    return runTerm({
      lock,
      term,
      timing: electTiming(term.ttlMs, graceMs),
      guard,
      command,
      env: {
        ...env,
        ...about,
        QUORATE_TTL_MS: String(term.ttlMs),
        QUORATE_LEASE_EXPIRES: String(Math.floor(ends.bootMs)),
        ...(statusFile ? { QUORATE_STATUS_FILE: statusFile } : {}),
      },
      stopTimeoutMs,
      stop: signal,
      emit,
      onRenewed: active,
      beforeRelease: async () => {
        isOver = true
        this.#report({})
        await this.#hooks.run('on-lost', { ...about, QUORATE_ROLE: 'standby', QUORATE_HOLDER: '' })
      },
    })
  }

  #report(more: Partial<ElectStatus>, role: ElectStatus['role'] = 'standby'): void {
    const { statusFile, name, claimant, emit } = this.#options
    if (!statusFile) return

    try {
      writeStatus(statusFile, {
        lock: name,
        identity: claimant.identity,
        role,
        ...more,
        updated: new Date().toISOString(),
      })

      this.#everWritten = true
    } catch (error) {
      // An invalid path is an error at the start. Later, a full disk must not end COMMAND.
      if (!this.#everWritten) throw error
      emit({ type: 'status-failed', reason: describeError(error) })
    }
  }
}
