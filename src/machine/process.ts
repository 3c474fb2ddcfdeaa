import { type ChildProcess, spawn } from 'node:child_process'
import { constants } from 'node:os'
import { basename } from 'node:path'
import { discardError, fallBackTo } from '../base/trace.js'
import { type ProblemError, problemError } from '../model/problem.js'
import type { CommandResult, RunOptions } from './machine.js'
import { Kept, Lines } from './output.js'
import { traceChild } from './trace-child.js'

/**
 * After SIGKILL, a process may still hang in the kernel, for example because of a dead disk. It is
 * awaited for at most this long.
 */
const killGraceMs = 2000

const plain = /^[A-Za-z0-9_@%+=:,./-]+$/

/** Quotes one argument for a POSIX shell. */
export const shellQuote = (word: string): string =>
  plain.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`

/** Formats a command line so that it can be pasted into a shell. */
export const pasteable = (argv: readonly string[]): string => argv.map(shellQuote).join(' ')

export interface ProcessOptions extends RunOptions {
  /** Return the exit status 127 instead of throwing if the program does not start. */
  allowMissing?: boolean
  cwd?: string
  /** Changes of the environment. Undefined removes a variable. */
  env?: Readonly<Record<string, string | undefined>>
}

/**
 * Runs a program on this computer in its own process group, which is ended as a whole. Throws
 * command-failed for an exit status other than 0 (unless allowed), command-timed-out at the
 * deadline, and the signal's reason on abort.
 */
export const runProcess = (
  argv: readonly [string, ...string[]],
  options: ProcessOptions = {},
): Promise<CommandResult> => {
  const { timeoutMs = 60_000, signal, cwd, env } = options
  const shown = pasteable(argv).slice(0, 300)
  const startedMs = performance.now()

  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const child = spawn(argv[0], argv.slice(1), {
      stdio: ['pipe', 'pipe', 'pipe'],
      detached: true,
      cwd,
      env: env && { ...process.env, ...env },
    })

    traceChild(child, `local ${basename(argv[0])}`)
    const forget = endWithUs(child)
    let failure: unknown
    let grace: NodeJS.Timeout | undefined

    const settle = (): void => {
      clearTimeout(timer)
      clearTimeout(grace)
      forget()
      signal?.removeEventListener('abort', onAbort)
    }

    const giveUp = (): void => {
      settle()
      for (const stream of [child.stdout, child.stderr, child.stdin]) stream.destroy()
      child.unref()
      reject(failure)
    }

    const end = (why: unknown): void => {
      failure ??= why
      killGroup(child.pid)
      grace ??= setTimeout(giveUp, killGraceMs)
    }

    const onAbort = (): void => end(signal?.reason)
    const timer = setTimeout(
      () => end(problemError('command-timed-out', { command: shown, timeoutMs })),
      timeoutMs,
    )

    signal?.addEventListener('abort', onAbort, { once: true })

    const stdout = kept(child.stdout)
    const stderr = kept(child.stderr)
    if (options.onLine) forLines(child.stderr, options.onLine)

    // A command may end without reading its input. That is not an error here.
    child.stdin.on('error', fallBackTo(undefined))
    child.stdin.end(options.stdin ?? '')

    child.on('error', (error) => {
      settle()
      // As a shell reports a program that it does not find.
      const result = {
        exit: 127,
        stdout: '',
        stderr: error.message,
        ms: performance.now() - startedMs,
      }

      if (failure === undefined && options.allowMissing) {
        resolve(result)
      } else {
        reject(
          failure ??
            problemError(
              'command-failed',
              { command: shown, exit: 127, stderr: error.message },
              { cause: error },
            ),
        )
      }
    })

    // After a timeout or an abort, do not wait for the output: another process may keep it open,
    // for example the master of a shared SSH connection.
    child.on('exit', () => {
      if (failure !== undefined) giveUp()
    })

    child.on('close', (code, ended) => {
      // The command was ended because of a timeout or an abort, and then exited.
      if (failure !== undefined) {
        giveUp()
        return
      }

      settle()
      const exit = code ?? 128 + (ended ? constants.signals[ended] : 0)
      const result = { exit, stdout: stdout(), stderr: stderr(), ms: performance.now() - startedMs }
      if (exit === 0 || options.allowFailure) resolve(result)
      else reject(commandError(shown, result))
    })
  })
}

/**
 * The error for an exit status other than 0: disk-full if the disk was full, otherwise
 * command-failed with the end of the output.
 */
export const commandError = (
  command: string,
  result: CommandResult,
  machine?: string,
): ProblemError => {
  const output = (result.stderr.trim() || result.stdout.trim()).slice(-600)
  const where = machine === undefined ? {} : { machine }
  if (/no space left on device|disk quota exceeded/i.test(result.stderr)) {
    return problemError('disk-full', { command, said: lastLine(output) }, where)
  }

  return problemError('command-failed', { command, exit: result.exit, stderr: output }, where)
}

export const lastLine = (text: string): string => text.trim().split('\n').at(-1)?.trim() ?? ''

const killGroup = (pid: number | undefined): void => {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch (error) {
    // The process has already ended.
    discardError(error)
  }
}

const running = new Set<ChildProcess>()

/**
 * A separate process group does not receive Ctrl-C from the terminal, so this ends the command when
 * this process exits.
 */
const endWithUs = (child: ChildProcess): (() => void) => {
  if (!process.listeners('exit').includes(endAll)) process.on('exit', endAll)
  running.add(child)
  return () => running.delete(child)
}

const endAll = (): void => {
  for (const child of running) killGroup(child.pid)
}

const kept = (stream: NodeJS.ReadableStream): (() => string) => {
  const bytes = new Kept()
  stream.on('data', (chunk: Buffer) => bytes.push(chunk))
  return () => bytes.text()
}

const forLines = (stream: NodeJS.ReadableStream, onLine: (line: string) => void): void => {
  const lines = new Lines(onLine)
  stream.on('data', (chunk: Buffer) => lines.push(chunk))
  stream.on('end', () => lines.end())
}
