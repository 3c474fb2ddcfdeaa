import { spawn } from 'node:child_process'
import { discardError } from '../base/trace.js'
import type { EmitElect } from './event.js'

export type HookName = 'on-elected' | 'on-lost' | 'on-change'
export type HookCommands = Partial<Record<HookName, string>>

const hookTimeoutMs = 10_000

/**
 * Runs the user's hooks after leadership changes: `sh -c`, in the order of the changes, at most 10
 * s each. A failed hook is reported and has no effect on the election.
 */
export class Hooks {
  #queue: Promise<void> = Promise.resolve()

  constructor(
    private readonly commands: HookCommands,
    private readonly env: NodeJS.ProcessEnv,
    private readonly emit: EmitElect,
  ) {}

  /** Resolves when this hook and all earlier ones have finished. */
  run(hook: HookName, electionEnv: Record<string, string>): Promise<void> {
    const command = this.commands[hook]
    if (!command) return this.#queue

    this.#queue = this.#queue.then(() =>
      this.#execute(hook, command, { ...this.env, ...electionEnv, QUORATE_EVENT: hook }),
    )
    return this.#queue
  }

  #execute(hook: HookName, command: string, env: NodeJS.ProcessEnv): Promise<void> {
    return new Promise((resolve) => {
      const child = spawn('/bin/sh', ['-c', command], {
        detached: true,
        stdio: ['ignore', 'inherit', 'inherit'],
        env,
      })

      const reportFailure = (reason: string) => this.emit({ type: 'hook-failed', hook, reason })
      const timer = setTimeout(() => {
        reportFailure(`still running after ${hookTimeoutMs} ms`)
        if (!child.pid) return

        try {
          process.kill(-child.pid, 'SIGKILL')
        } catch (error) {
          // The process has just exited.
          discardError(error)
        }
      }, hookTimeoutMs)

      child.once('error', (error) => {
        clearTimeout(timer)
        reportFailure(error.message)
        resolve()
      })

      child.once('exit', (code, signal) => {
        clearTimeout(timer)
        if (code !== 0 && signal !== 'SIGKILL') reportFailure(`exit status ${code ?? signal}`)
        resolve()
      })
    })
  }
}
