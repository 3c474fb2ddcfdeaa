// `quorate elect`: campaigns for a lock in a store (etcd or a Kubernetes Lease), and runs the
// user's command (COMMAND) only while holding it. One period of holding the lock is a "term". The
// "guard" is a watchdog process that kills COMMAND before the lease can expire.

import { readClock } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { EtcdError } from '../client/etcd-error.js'
import { ApiError } from '../client/kubernetes-error.js'
import { ProblemError, problemError } from '../model/problem.js'
import { addToInstant, getMsUntil } from './clock.js'
import type { EmitElect } from './event.js'
import { type ElectedCommandExit, Guard } from './guard.js'
import { type HookCommands, Hooks } from './hooks.js'
import type { ElectionCandidate, Holder, Lock, Term } from './lock.js'
import { killOrphans } from './orphans.js'
import { type ElectStatus, writeStatus } from './status-file.js'
import { runTerm } from './term.js'
import { calculateElectTiming, withRetryJitter } from './timing.js'

export interface ElectOptions {
  lock: Lock
  /** Name of the lock, for messages and for COMMAND. */
  name: string
  /** This process's identity in the election. */
  claimant: ElectionCandidate
  ttlMs: number
  /** Time between SIGTERM and SIGKILL when the lease is about to expire. */
  graceMs?: number
  /** Time between SIGTERM and SIGKILL after a requested stop. */
  stopTimeoutMs: number
  command: readonly string[]
  env: NodeJS.ProcessEnv
  /** Return to standby when COMMAND exits on its own. */
  keep: boolean
  hooks: HookCommands
  statusFile?: string
  /** Abort to stop COMMAND, release the lock and return. */
  signal: AbortSignal
  emit: EmitElect
}

/** Interval for repeated warnings while the store is unreachable. */
const warningIntervalMs = 30_000

const permanentHttpStatuses = [400, 401, 403, 404]
const permanentEtcdCodes = [
  'PERMISSION_DENIED',
  'UNAUTHENTICATED',
  'UNIMPLEMENTED',
  'INVALID_ARGUMENT',
]

/** Whether retrying is pointless, provided that this error is the store's first response. */
const isPermanentError = (error: unknown): boolean => {
  if (error instanceof ApiError && permanentHttpStatuses.includes(error.status)) return true
  if (error instanceof EtcdError && permanentEtcdCodes.includes(error.codeName)) return true

  // Codes Q79xx are the problems of `quorate elect` itself, such as invalid credentials.
  return error instanceof ProblemError && error.problem.code.startsWith('Q79')
}

/**
 * Runs the election until COMMAND exits (with `keep`, forever) or `signal` aborts.
 * Returns how COMMAND exited, or undefined if it was not running.
 *
 * Retries while the store is unreachable. Throws elected-command-not-started,
 * lock-store-unsupported, status-file-not-written, or a permanent error in the store's first
 * response.
 */
export const elect = async (options: ElectOptions): Promise<ElectedCommandExit | undefined> =>
  new Elector(options).run()

class Elector {
  readonly #options: ElectOptions
  readonly #hooks: Hooks
  #guard: Guard | undefined
  #lastHolderKey = ''
  #hasStoreResponded = false
  #hasWrittenStatus = false
  #hasWarnedOfNoDeathSignal = false

  constructor(options: ElectOptions) {
    const { env, hooks, emit } = options
    this.#options = options
    this.#hooks = new Hooks(hooks, env, emit)
  }

  async run(): Promise<ElectedCommandExit | undefined> {
    const { signal, keep, lock } = this.#options
    let backoffMs = 500
    this.#writeStatus({})
    this.#killOrphans()

    try {
      while (!signal.aborted) {
        const term = await this.#campaign()
        if (!term) break

        const termStartMs = performance.now()
        const { ending: exit, exitedOnItsOwn } = await this.#lead(term)
        if (exit.failed && !exit.late) {
          throw problemError('elected-command-not-started', {
            command: this.#options.command[0] ?? '',
            reason: exit.failed,
          })
        }

        if (signal.aborted) return exit
        if (!exitedOnItsOwn) continue
        if (!keep) return exit

        // Gives other machines the chance to take over. If COMMAND keeps failing, the pause grows.
        backoffMs = performance.now() - termStartMs > 60_000 ? 500 : Math.min(30_000, backoffMs * 2)
        await this.#sleep(withRetryJitter(backoffMs))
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
  #killOrphans(): void {
    const pids = killOrphans(this.#options.name)
    if (pids.length > 0) this.#options.emit({ type: 'orphans-ended', pids })
  }

  #spawnGuard(): Guard {
    const guard = new Guard()
    guard.on('message', (message) => {
      if (message.say !== 'ready' || message.deathSignal || this.#hasWarnedOfNoDeathSignal) return
      this.#hasWarnedOfNoDeathSignal = true
      this.#options.emit({ type: 'no-death-signal' })
    })

    return guard
  }

  #sleep(ms: number): Promise<void> {
    const { signal } = this.#options
    return new Promise((resolve) => {
      const finish = () => {
        clearTimeout(timer)
        signal.removeEventListener('abort', finish)
        resolve()
      }

      const timer = setTimeout(finish, ms)
      signal.addEventListener('abort', finish, { once: true })
    })
  }

  /** Waits until this process holds the lock. Returns undefined if it is stopped first. */
  async #campaign(): Promise<Term | undefined> {
    const { lock, signal, emit, ttlMs } = this.#options
    let backoffMs = 50
    let reportedAt = Number.NEGATIVE_INFINITY

    while (!signal.aborted) {
      try {
        // Start the guard in advance, so that a failover does not wait for it to spawn.
        if (!this.#guard?.usable) this.#guard = this.#spawnGuard()
        await this.#guard.ready
        await lock.waitUntilFree((holder) => this.#observeHolder(holder), signal)

        const term = await lock.take()
        this.#hasStoreResponded = true
        backoffMs = 50
        reportedAt = Number.NEGATIVE_INFINITY

        if (!term) {
          await this.#sleep(withRetryJitter(10))
          continue
        }

        // If half of the lease has already passed, this machine was suspended, and it is too late
        // to start COMMAND.
        const halfway = addToInstant(term.renewedAt, term.ttlMs / 2)
        if (getMsUntil(halfway, readClock()) > 0 && !signal.aborted) return term

        await lock.release(term)
      } catch (error) {
        if (signal.aborted) return undefined
        if (isPermanentError(error) && !this.#hasStoreResponded) throw error

        if (performance.now() - reportedAt > warningIntervalMs) {
          reportedAt = performance.now()
          emit({ type: 'unreachable', endpoint: lock.endpoint, reason: describeError(error) })
        }

        await this.#sleep(withRetryJitter(backoffMs))
        backoffMs = Math.min(backoffMs * 2, ttlMs, 5000)
      }
    }

    return undefined
  }

  #observeHolder(holder: Holder | undefined): void {
    this.#hasStoreResponded = true
    // A Lease has its token only after the first renewal. Wait for it, to report the holder once
    // instead of twice.
    if (holder?.instance && !holder.token) return

    const holderKey = holder
      ? `${holder.instance ?? holder.identity} ${holder.token ?? ''}`
      : 'nobody'
    if (holderKey === this.#lastHolderKey) return

    this.#lastHolderKey = holderKey
    this.#options.emit({ type: 'standing-by', ...(holder ? { holder } : {}) })
    if (!holder) {
      this.#writeStatus({})
      return
    }

    const { identity, token } = holder
    this.#writeStatus({ holder: identity, ...(token ? { token } : {}) })
    void this.#hooks.run('on-change', this.#buildElectionEnv('standby', identity, token ?? ''))
  }

  #buildElectionEnv(
    role: ElectStatus['role'],
    holder: string,
    token: string,
  ): Record<string, string> {
    const { name, claimant: candidate } = this.#options
    return {
      QUORATE_LOCK: name,
      QUORATE_IDENTITY: candidate.identity,
      QUORATE_ROLE: role,
      QUORATE_HOLDER: holder,
      QUORATE_FENCING_TOKEN: token,
    }
  }

  async #lead(term: Term): ReturnType<typeof runTerm> {
    const {
      lock,
      claimant: candidate,
      command,
      env,
      stopTimeoutMs,
      signal,
      emit,
      statusFile,
      graceMs,
    } = this.#options
    const electionEnv = this.#buildElectionEnv('active', candidate.identity, term.token)
    const guard = this.#guard?.usable ? this.#guard : this.#spawnGuard()
    this.#guard = undefined
    this.#lastHolderKey = ''

    let pid: number | undefined
    let isOver = false

    const writeActiveStatus = (): void => {
      // A guard message or a renewal response can arrive after a short term has ended.
      if (isOver) return

      const { monoMs, bootMs } = addToInstant(term.renewedAt, term.ttlMs)
      const now = readClock()
      const leaseEnds = new Date(Date.now() + getMsUntil({ monoMs, bootMs }, now)).toISOString()

      const fields = {
        holder: candidate.identity,
        token: term.token,
        leaseEnds,
        leaseEndsBootMs: bootMs,
        ...(pid ? { pid } : {}),
      }

      this.#writeStatus(fields, 'active')
    }

    guard.on('message', (message) => {
      if (message.say !== 'started') return
      pid = message.pid
      writeActiveStatus()
    })

    this.#killOrphans()
    emit({ type: 'elected', token: term.token, ttlMs: term.ttlMs })
    writeActiveStatus()
    void this.#hooks.run('on-elected', electionEnv)
    void this.#hooks.run('on-change', electionEnv)

    const leaseEnd = addToInstant(term.renewedAt, term.ttlMs)
    return runTerm({
      lock,
      term,
      timing: calculateElectTiming(term.ttlMs, graceMs),
      guard,
      command,
      env: {
        ...env,
        ...electionEnv,
        QUORATE_TTL_MS: String(term.ttlMs),
        QUORATE_LEASE_EXPIRES: String(Math.floor(leaseEnd.bootMs)),
        ...(statusFile ? { QUORATE_STATUS_FILE: statusFile } : {}),
      },
      stopTimeoutMs,
      stop: signal,
      emit,
      onRenewed: writeActiveStatus,
      beforeRelease: async () => {
        isOver = true
        this.#writeStatus({})
        await this.#hooks.run('on-lost', {
          ...electionEnv,
          QUORATE_ROLE: 'standby',
          QUORATE_HOLDER: '',
        })
      },
    })
  }

  #writeStatus(fields: Partial<ElectStatus>, role: ElectStatus['role'] = 'standby'): void {
    const { statusFile, name, claimant: candidate, emit } = this.#options
    if (!statusFile) return

    try {
      writeStatus(statusFile, {
        lock: name,
        identity: candidate.identity,
        role,
        ...fields,
        updated: new Date().toISOString(),
      })

      this.#hasWrittenStatus = true
    } catch (error) {
      // An invalid path is an error at the start. Later, a full disk must not stop COMMAND.
      if (!this.#hasWrittenStatus) throw error
      emit({ type: 'status-failed', reason: describeError(error) })
    }
  }
}
