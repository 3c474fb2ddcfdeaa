// Runs commands on the local computer with a deadline, and quotes arguments for a shell.

import { type ChildProcess, spawn } from 'node:child_process'
import { constants } from 'node:os'
import { basename } from 'node:path'
import { signalPid } from '../base/signal-pid.js'
import { fallBackTo } from '../base/trace.js'
import { type ProblemError, problemError } from '../model/problem.js'
import { waitForCommand } from './command-wait.js'
import type { CommandResult, RunOptions } from './machine.js'
import { LineSplitter, OutputBuffer } from './output.js'
import { traceChild } from './trace-child.js'

/**
 * After SIGKILL, a process may still hang in the kernel, for example because of a dead disk. It is
 * awaited for at most this long.
 */
const killGraceMs = 2000

const shellSafePattern = /^[A-Za-z0-9_@%+=:,./-]+$/

/** Quotes one argument for a POSIX shell. */
export const shellQuote = (argument: string): string =>
  shellSafePattern.test(argument) ? argument : `'${argument.replaceAll("'", "'\\''")}'`

/** Formats a command line so that it can be pasted into a shell. */
export const formatShellCommand = (argv: readonly string[]): string =>
  argv.map(shellQuote).join(' ')

export interface ProcessOptions extends RunOptions {
  /** Return the exit status 127 instead of throwing if the command does not start. */
  allowMissing?: boolean
  cwd?: string
  /** Changes of the environment. Undefined removes a variable. */
  env?: Readonly<Record<string, string | undefined>>
  /** The command's name in waits and traces. Set it if argv starts with a shell or a wrapper. */
  name?: string
}

const getCommandName = (argv: readonly [string, ...string[]], { name }: ProcessOptions): string =>
  name ?? basename(argv[0])

/**
 * Runs a command on this computer in its own process group, which is killed as a whole. Throws
 * command-failed for an exit status other than 0 (unless allowed), command-timed-out at the
 * deadline, and the signal's reason on abort.
 */
export const runProcess = (
  argv: readonly [string, ...string[]],
  options: ProcessOptions = {},
): Promise<CommandResult> =>
  waitForCommand(
    () => `"${getCommandName(argv, options)}" on this computer`,
    options,
    () => runUntilExit(argv, options),
  )

const runUntilExit = (
  argv: readonly [string, ...string[]],
  options: ProcessOptions,
): Promise<CommandResult> => {
  const { timeoutMs = 60_000, signal, cwd, env } = options
  const command = formatShellCommand(argv).slice(0, 300)
  const startedMs = performance.now()

  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const child = spawn(argv[0], argv.slice(1), {
      stdio: ['pipe', 'pipe', 'pipe'],
      detached: true,
      cwd,
      env: env && { ...process.env, ...env },
    })

    traceChild(child, `local ${getCommandName(argv, options)}`)
    const untrack = killOnExit(child)
    let failure: unknown
    let graceTimer: NodeJS.Timeout | undefined

    const cleanUp = (): void => {
      clearTimeout(timer)
      clearTimeout(graceTimer)
      untrack()
      signal?.removeEventListener('abort', onAbort)
    }

    const giveUp = (): void => {
      cleanUp()
      for (const stream of [child.stdout, child.stderr, child.stdin]) stream.destroy()
      child.unref()
      reject(failure)
    }

    const kill = (reason: unknown): void => {
      failure ??= reason
      killGroup(child.pid)
      graceTimer ??= setTimeout(giveUp, killGraceMs)
    }

    const onAbort = (): void => kill(signal?.reason)
    const timer = setTimeout(
      () => kill(problemError('command-timed-out', { command, timeoutMs })),
      timeoutMs,
    )

    signal?.addEventListener('abort', onAbort, { once: true })

    const getStdout = collectOutput(child.stdout)
    const getStderr = collectOutput(child.stderr)
    if (options.onLine) forEachLine(child.stderr, options.onLine)

    // A command may exit without reading its input. That is not an error here.
    child.stdin.on('error', fallBackTo(undefined))
    child.stdin.end(options.stdin ?? '')

    child.on('error', (error) => {
      cleanUp()

      // 127 is the status with which a shell reports "command not found".
      if (failure === undefined && options.allowMissing) {
        const ms = performance.now() - startedMs
        return resolve({ exit: 127, stdout: '', stderr: error.message, ms })
      }

      const data = { command, exit: 127, stderr: error.message }
      reject(failure ?? problemError('command-failed', data, { cause: error }))
    })

    // After a timeout or an abort, do not wait for the output: another process may keep it open,
    // for example the master of a shared SSH connection.
    child.on('exit', () => {
      if (failure !== undefined) giveUp()
    })

    child.on('close', (code, exitSignal) => {
      // The command was killed because of a timeout or an abort.
      if (failure !== undefined) {
        giveUp()
        return
      }

      cleanUp()
      const exit = code ?? 128 + (exitSignal ? constants.signals[exitSignal] : 0)
      const result = {
        exit,
        stdout: getStdout(),
        stderr: getStderr(),
        ms: performance.now() - startedMs,
      }
      if (exit === 0 || options.allowFailure) resolve(result)
      else reject(commandError(command, result))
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
  const context = machine === undefined ? {} : { machine }
  if (/no space left on device|disk quota exceeded/i.test(result.stderr)) {
    return problemError('disk-full', { command, said: lastLine(output) }, context)
  }

  return problemError('command-failed', { command, exit: result.exit, stderr: output }, context)
}

export const lastLine = (text: string): string => text.trim().split('\n').at(-1)?.trim() ?? ''

export const killGroup = (pid: number | undefined): void => {
  if (pid !== undefined) signalPid(-pid, 'SIGKILL')
}

const runningChildren = new Set<ChildProcess>()

/**
 * A separate process group does not receive Ctrl-C from the terminal, so this kills the command
 * when this process exits.
 */
const killOnExit = (child: ChildProcess): (() => void) => {
  if (!process.listeners('exit').includes(killAllChildren)) process.on('exit', killAllChildren)
  runningChildren.add(child)
  return () => runningChildren.delete(child)
}

const killAllChildren = (): void => {
  for (const child of runningChildren) killGroup(child.pid)
}

const collectOutput = (stream: NodeJS.ReadableStream): (() => string) => {
  const buffer = new OutputBuffer()
  stream.on('data', (chunk: Buffer) => buffer.push(chunk))
  return () => buffer.text()
}

const forEachLine = (stream: NodeJS.ReadableStream, onLine: (line: string) => void): void => {
  const lines = new LineSplitter(onLine)
  stream.on('data', (chunk: Buffer) => lines.push(chunk))
  stream.on('end', () => lines.end())
}
