import { type ChildProcess, spawn } from 'node:child_process'
import { createGuardLineReader } from '../../../src/elect/guard-message.js'
import { packageProgram } from '../../../src/package.js'
import { listLiveChildPids } from './processes.js'

export type LoggedElectorEvent = { type: string; [field: string]: unknown }

/** A `quorate elect` process with its parsed output. */
export class ElectorProcess {
  readonly events: LoggedElectorEvent[] = []
  readonly exit: Promise<number | null>
  readonly process: ChildProcess
  #stderr = ''

  constructor(
    readonly args: readonly string[],
    env: Record<string, string> = {},
  ) {
    this.process = spawn(
      process.execPath,
      [packageProgram('cli/main'), 'elect', '--log', 'json', ...args],
      {
        stdio: ['ignore', 'pipe', 'pipe'],
        env: { ...process.env, ...env },
      },
    )

    const onData = createGuardLineReader((text) => {
      try {
        this.events.push(JSON.parse(text) as LoggedElectorEvent)
      } catch {
        this.#stderr += `${text}\n`
      }
    })

    this.process.stderr?.on('data', onData)
    this.exit = new Promise((resolve) => this.process.once('close', (code) => resolve(code)))
  }

  /** Output that is not an event. */
  get stderr(): string {
    return this.#stderr
  }

  get pid(): number {
    return this.process.pid ?? 0
  }

  get active(): boolean {
    const last = this.events.findLast((event) =>
      ['elected', 'ended', 'standing-by'].includes(event.type),
    )
    return last?.type === 'elected' && this.running
  }

  get running(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null
  }

  /** Its guard and the processes below it: COMMAND and its children. */
  family(): { guards: number[]; workers: number[] } {
    const guards = listLiveChildPids(this.pid)
    return { guards, workers: guards.flatMap(listLiveChildPids) }
  }

  async until(
    description: string,
    condition: (elector: ElectorProcess) => boolean,
    timeoutMs = 60_000,
  ): Promise<void> {
    const deadline = Date.now() + timeoutMs
    while (!condition(this)) {
      if (Date.now() > deadline) {
        throw new Error(
          `timed out waiting for ${description}: ${JSON.stringify(this.events.slice(-8))} ${this.#stderr}`,
        )
      }

      await new Promise((resolve) => setTimeout(resolve, 5))
    }
  }

  async end(): Promise<void> {
    if (!this.running) return
    this.process.kill('SIGCONT')
    this.process.kill('SIGKILL')
    await this.exit
  }
}
