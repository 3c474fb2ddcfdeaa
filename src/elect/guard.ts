import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { EventEmitter } from 'node:events'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { readClock } from '../base/clock.js'
import { fallBackTo } from '../base/trace.js'
import { packageProgram } from '../package.js'
import { leftMs } from './clock.js'
import { type Deadlines, eachLine, type FromGuard, lineOf, type ToGuard } from './guard-message.js'
import { type Family, familyOf, killAll, membersOf, signalGroup } from './processes.js'

/** How COMMAND ended: its exit code, or the signal that killed it. */
export interface Ending {
  code: number | null
  signal: NodeJS.Signals | null
  /** Reason why COMMAND did not start. */
  failed?: string
  /** The lease was already too old, so another attempt makes sense. */
  late?: boolean
}

/**
 * Represents one guard process in the elector. One guard runs one COMMAND. If the guard dies or
 * hangs, the elector ends COMMAND itself. Emits 'message' for each FromGuard. `ended` resolves when
 * no process of COMMAND runs any more, for whatever reason.
 */
export class Guard extends EventEmitter<{ message: [FromGuard] }> {
  readonly #process: ChildProcess
  readonly #channel: Duplex
  readonly #mark = `QUORATE_TERM=${randomUUID()}`
  #deadlines: Deadlines | undefined
  #stopBy: number | undefined
  #family: Family | undefined
  #backstop: NodeJS.Timeout | undefined
  readonly ended: Promise<Ending>
  /** Resolves when the guard is running, or has failed to start. */
  readonly ready: Promise<void>
  #isReady: () => void = () => {}
  #settle: (ending: Ending) => void = () => {}
  #over = false

  constructor() {
    super()
    this.ended = new Promise((resolve) => {
      this.#settle = resolve
    })
    this.ready = new Promise((resolve) => {
      this.#isReady = resolve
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
      eachLine((line) => this.#hear(JSON.parse(line) as FromGuard)),
    )
    this.#process.once('error', (error) => void this.#guardGone(error.message))
    this.#process.once(
      'exit',
      (_code, signal) => void this.#guardGone(`the guard ended (${signal ?? 'by itself'})`),
    )
  }

  /** False after COMMAND or the guard has ended. Then a new guard is needed. */
  get usable(): boolean {
    return !this.#over
  }

  get pid(): number | undefined {
    return this.#process.pid
  }

  #hear(message: FromGuard): void {
    if (message.say === 'ready') this.#isReady()
    if (message.say === 'started') this.#family = familyOf(message.pid, this.#mark)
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
    if (!this.#channel.destroyed) this.#channel.write(lineOf(message))
  }

  #finish(ending: Ending): void {
    if (this.#over) return

    this.#over = true
    clearInterval(this.#backstop)
    this.#isReady()
    this.#settle(ending)
  }

  start(
    command: readonly string[],
    env: NodeJS.ProcessEnv,
    graceMs: number,
    deadlines: Deadlines,
  ): void {
    const [name = '', value = ''] = this.#mark.split('=')
    const all = Object.fromEntries(
      Object.entries({ ...env, [name]: value }).flatMap(([k, v]) =>
        v === undefined ? [] : [[k, v]],
      ),
    )

    this.#deadlines = deadlines
    this.#send({
      say: 'start',
      command: [...command],
      env: all,
      mark: this.#mark,
      graceMs,
      deadlines,
    })

    this.#backstop = setInterval(() => this.#check(), 50)
  }

  /** Extends the deadlines of COMMAND after a renewal of the lease. */
  feed(deadlines: Deadlines): void {
    this.#deadlines = deadlines
    this.#send({ say: 'feed', deadlines })
  }

  /** Sends SIGTERM, and SIGKILL after `graceMs`. */
  stop(graceMs: number): void {
    this.#stopBy ??= performance.now() + graceMs
    this.#send({ say: 'stop', graceMs })
  }

  kill(): void {
    this.#send({ say: 'kill' })
    if (this.#family) signalGroup(this.#family, 'SIGKILL')
    // #check repeats the kill if the guard hangs.
    this.#deadlines = { termAt: readClock(), killAt: readClock() }
  }

  /** Ends a guard without COMMAND. */
  close(): void {
    clearInterval(this.#backstop)
    this.#channel.destroy()
  }

  /** Acts if the guard has missed a deadline. */
  #check(): void {
    const lateMs = this.#deadlines ? -leftMs(this.#deadlines.killAt, readClock()) : 0
    const overStayMs = this.#stopBy === undefined ? 0 : performance.now() - this.#stopBy

    // Killing the group takes a single call. The search for other processes follows only if the
    // guard does not react.
    if (this.#family && (lateMs > 0 || overStayMs > 200)) signalGroup(this.#family, 'SIGKILL')
    if (Math.max(lateMs, overStayMs - 200) > 500) this.#killOurselves()
  }

  #killOurselves(): void {
    if (!this.#family || this.#over || killAll(this.#family).length > 0) return

    // COMMAND is dead, but the guard does not report it: it hangs.
    setTimeout(() => {
      if (!this.#over) this.#process.kill('SIGKILL')
    }, 300).unref()
  }

  async #guardGone(reason: string): Promise<void> {
    if (this.#over) return

    const family = this.#family ?? familyOf(0, this.#mark)
    // The guard may have started COMMAND without reporting it.
    const started = this.#family !== undefined || membersOf(family).length > 0
    while (killAll(family).length > 0) await sleep(10)

    this.#finish(
      started
        ? { code: null, signal: 'SIGKILL' }
        : { code: null, signal: null, failed: reason, late: true },
    )
  }
}
