// Spawns and supervises the guard (guard-main.ts): the watchdog process through which `quorate
// elect` runs the user's command (COMMAND).

import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { EventEmitter } from 'node:events'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { readClock } from '../base/clock.js'
import { fallBackTo } from '../base/trace.js'
import { packageProgram } from '../package.js'
import { getMsUntil } from './clock.js'
import {
  createGuardLineReader,
  type Deadlines,
  encodeGuardMessage,
  type FromGuard,
  type ToGuard,
} from './guard-message.js'
import {
  identifyProcessTree,
  killProcessTree,
  listTreePids,
  type ProcessTree,
  signalGroup,
} from './processes.js'

/** How COMMAND exited: its exit code, or the signal that killed it. */
export interface ElectedCommandExit {
  code: number | null
  signal: NodeJS.Signals | null
  /** Reason why COMMAND did not start. */
  failed?: string
  /** The lease was already too old, so another attempt makes sense. */
  late?: boolean
}

/** How long the guard may overrun a requested stop before the elector kills COMMAND itself. */
const stopToleranceMs = 200
/** A guard that is this far past a deadline is considered hung. */
const guardHungAfterMs = 500

/**
 * A handle on one guard process, which runs COMMAND once. If the
 * guard dies or hangs, this class kills COMMAND itself. Emits 'message' for each guard message.
 * `ended` resolves when all of COMMAND's processes have exited, for whatever reason.
 */
export class Guard extends EventEmitter<{ message: [FromGuard] }> {
  readonly #process: ChildProcess
  readonly #channel: Duplex
  /** An environment entry that identifies COMMAND's descendants, even outside its process group. */
  readonly #mark = `QUORATE_TERM=${randomUUID()}`
  #deadlines: Deadlines | undefined
  #stopDeadlineMs: number | undefined
  #processTree: ProcessTree | undefined
  #deadlineTimer: NodeJS.Timeout | undefined
  readonly ended: Promise<ElectedCommandExit>
  /** Resolves when the guard is running, or has failed to start. */
  readonly ready: Promise<void>
  #resolveReady: () => void = () => {}
  #resolveEnded: (exit: ElectedCommandExit) => void = () => {}
  #isFinished = false

  constructor() {
    super()
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve
    })
    this.ready = new Promise((resolve) => {
      this.#resolveReady = resolve
    })

    this.#process = spawn(
      process.execPath,
      ['--max-old-space-size=32', packageProgram('elect/guard-main')],
      {
        // A session of its own, so that Ctrl-Z and Ctrl-C in the terminal reach only the elector.
        detached: true,
        stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
      },
    )

    this.#channel = this.#process.stdio[3] as Duplex
    this.#channel.on('error', fallBackTo(undefined))
    this.#channel.on(
      'data',
      createGuardLineReader((line) => this.#onMessage(JSON.parse(line) as FromGuard)),
    )
    this.#process.once('error', (error) => void this.#onGuardExit(error.message))
    this.#process.once(
      'exit',
      (_code, signal) => void this.#onGuardExit(`the guard ended (${signal ?? 'by itself'})`),
    )
  }

  /** False after COMMAND or the guard has exited. Then a new guard is needed. */
  get usable(): boolean {
    return !this.#isFinished
  }

  get pid(): number | undefined {
    return this.#process.pid
  }

  #onMessage(message: FromGuard): void {
    if (message.say === 'ready') this.#resolveReady()
    if (message.say === 'started') this.#processTree = identifyProcessTree(message.pid, this.#mark)
    if (message.say === 'ended') this.#finish({ code: message.code, signal: message.signal })

    if (message.say === 'failed') {
      this.#finish({
        code: null,
        signal: null,
        failed: message.reason,
        late: message.late === true,
      })
    }

    this.emit('message', message)
  }

  #send(message: ToGuard): void {
    if (!this.#channel.destroyed) this.#channel.write(encodeGuardMessage(message))
  }

  #finish(exit: ElectedCommandExit): void {
    if (this.#isFinished) return

    this.#isFinished = true
    clearInterval(this.#deadlineTimer)
    this.#resolveReady()
    this.#resolveEnded(exit)
  }

  start(
    command: readonly string[],
    env: NodeJS.ProcessEnv,
    graceMs: number,
    deadlines: Deadlines,
  ): void {
    const [name = '', value = ''] = this.#mark.split('=')
    const variables = Object.entries({ ...env, [name]: value }).filter(
      (entry): entry is [string, string] => entry[1] !== undefined,
    )

    this.#deadlines = deadlines
    this.#send({
      say: 'start',
      command: [...command],
      env: Object.fromEntries(variables),
      mark: this.#mark,
      graceMs,
      deadlines,
    })

    this.#deadlineTimer = setInterval(() => this.#enforceDeadlines(), 50)
  }

  /** Extends the deadlines of COMMAND after a renewal of the lease. */
  feed(deadlines: Deadlines): void {
    this.#deadlines = deadlines
    this.#send({ say: 'feed', deadlines })
  }

  /** Sends SIGTERM, and SIGKILL after `graceMs`. */
  stop(graceMs: number): void {
    this.#stopDeadlineMs ??= performance.now() + graceMs
    this.#send({ say: 'stop', graceMs })
  }

  kill(): void {
    this.#send({ say: 'kill' })
    if (this.#processTree) signalGroup(this.#processTree, 'SIGKILL')
    // #enforceDeadlines repeats the kill if the guard hangs.
    this.#deadlines = { termAt: readClock(), killAt: readClock() }
  }

  /** Closes the channel, which makes an idle guard exit. */
  close(): void {
    clearInterval(this.#deadlineTimer)
    this.#channel.destroy()
  }

  /** Kills COMMAND if the guard has missed a deadline. */
  #enforceDeadlines(): void {
    const pastKillDeadlineMs = this.#deadlines
      ? -getMsUntil(this.#deadlines.killAt, readClock())
      : 0
    const pastStopDeadlineMs =
      this.#stopDeadlineMs === undefined ? 0 : performance.now() - this.#stopDeadlineMs

    // Killing the group takes a single call. The search for other processes follows only if the
    // guard does not react.
    if (this.#processTree && (pastKillDeadlineMs > 0 || pastStopDeadlineMs > stopToleranceMs)) {
      signalGroup(this.#processTree, 'SIGKILL')
    }

    const overdueMs = Math.max(pastKillDeadlineMs, pastStopDeadlineMs - stopToleranceMs)
    if (overdueMs > guardHungAfterMs) this.#killWithoutGuard()
  }

  #killWithoutGuard(): void {
    if (!this.#processTree || this.#isFinished || killProcessTree(this.#processTree).length > 0) {
      return
    }

    // COMMAND is dead. If the guard does not report that soon, kill it too, which resolves `ended`.
    setTimeout(() => {
      if (!this.#isFinished) this.#process.kill('SIGKILL')
    }, 300).unref()
  }

  async #onGuardExit(reason: string): Promise<void> {
    if (this.#isFinished) return

    const processTree = this.#processTree ?? identifyProcessTree(0, this.#mark)
    // The guard may have started COMMAND without reporting it.
    const hasStarted = this.#processTree !== undefined || listTreePids(processTree).length > 0
    while (killProcessTree(processTree).length > 0) await sleep(10)

    this.#finish(
      hasStarted
        ? { code: null, signal: 'SIGKILL' }
        : { code: null, signal: null, failed: reason, late: true },
    )
  }
}
