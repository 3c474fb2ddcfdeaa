import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Event } from '../../../src/model/event.js'
import { packageProgram } from '../../../src/package.js'

const main = packageProgram('cli/main')

export interface CommandExit {
  exit: number
  out: string
  err: string
  ms: number
}

export interface StartedCommand {
  pid: number
  ended: Promise<CommandExit>
}

export interface RunOptions {
  state: string
  cwd: string
  /** With `--output events`: called for each event. */
  onEvent?: (event: Event, running: StartedCommand) => void
  limitMs?: number
  /** A prefix for the command, for example to run it in a network namespace. */
  prefix?: readonly string[]
  /** Extra environment variables. */
  env?: Readonly<Record<string, string>>
}

/**
 * Runs a command in a separate directory. It is killed after the time limit (default 15 minutes).
 */
export const spawnCommand = (
  argv: readonly string[],
  { state, cwd, onEvent, limitMs = 900_000, prefix = [], env: extraEnv = {} }: RunOptions,
): StartedCommand => {
  const startedMs = performance.now()
  const env = { ...process.env, QUORATE_STATE: state, NO_COLOR: '1', ...extraEnv }
  const [command = '', ...args] = [...prefix, ...argv]
  const child = spawn(command, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  let [out, err] = ['', '']

  child.stderr.on('data', (chunk: Buffer) => {
    err += chunk.toString('utf8')
  })

  const running: StartedCommand = {
    pid: child.pid ?? 0,
    ended: new Promise((resolve) => {
      const timer = setTimeout(() => child.kill('SIGKILL'), limitMs)
      child.once('close', (code, signal) => {
        clearTimeout(timer)
        resolve({
          exit: code ?? (signal === 'SIGKILL' ? 137 : 128),
          out,
          err,
          ms: performance.now() - startedMs,
        })
      })
    }),
  }

  if (onEvent) {
    createInterface({ input: child.stdout }).on('line', (line) => {
      out += `${line}\n`
      if (line.startsWith('{')) onEvent(JSON.parse(line) as Event, running)
    })
  } else {
    child.stdout.on('data', (chunk: Buffer) => {
      out += chunk.toString('utf8')
    })
  }

  return running
}

/** Runs the command like a user. */
export const quorate = (args: readonly string[], options: RunOptions): StartedCommand =>
  spawnCommand([process.execPath, main, ...args], options)
