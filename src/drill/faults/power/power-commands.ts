// Runs the shell commands of `--power-off` and `--power-on`. They can contain passwords, so neither
// their text nor their output gets into the arguments of the shell, an error or a trace.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { pause } from '../../../base/clock.js'
import { fallBackTo } from '../../../base/trace.js'
import { whileWaiting } from '../../../base/waiting.js'
import { keepTail } from '../../../machine/output.js'
import { killGroup, runProcess } from '../../../machine/process.js'
import { traceChild } from '../../../machine/trace-child.js'
import type { PowerSwitch } from './power-switch.js'

export interface PowerCommands {
  off: string
  on: string
}

export interface PowerCommandOptions {
  /** Receives the end of a failed command's output, which only the operator may see. */
  onFailure(flag: string, machine: string, output: string): void
  timeoutMs?: number
}

/** The CLI of a cloud can wait for 90 s until an instance has stopped. */
const defaultTimeoutMs = 120_000

/** Lets an interrupted command finish, so that its request cannot arrive after that of the next. */
const interruptGraceMs = 5000

const outputDrainMs = 100
const maxOutputLength = 2000

export const isValidShellCommand = async (command: string): Promise<boolean> => {
  const { exit } = await runProcess(['sh', '-n'], { stdin: command, allowFailure: true })
  return exit === 0 && command.trim() !== ''
}

/**
 * Unlike `runProcess`, this neither waits for nor kills what the command leaves in the background,
 * such as the virtual machine itself. The command also continues if quorate exits.
 */
const runCommand = async (
  { flag, command, machine }: { flag: string; command: string; machine: string },
  { onFailure, timeoutMs }: Required<PowerCommandOptions>,
  signal?: AbortSignal,
): Promise<void> => {
  const env = { ...process.env, QUORATE_NODE: machine }
  const child = spawn('sh', ['-c', 'eval "$(cat)"'], { env, detached: true })
  traceChild(child, `local command of ${flag}`)
  child.stdin.on('error', fallBackTo(undefined)).end(command)

  const pipes = [child.stdout, child.stderr] as Socket[]
  for (const pipe of pipes) pipe.unref()
  const getOutput = keepTail(pipes, maxOutputLength)

  let killReason: string | undefined
  const killAfter = (ms: number, reason: string): NodeJS.Timeout =>
    setTimeout(() => {
      killReason = reason
      killGroup(child.pid)
    }, ms)

  const timers = [killAfter(timeoutMs, `did not finish within ${timeoutMs / 1000} s`)]
  const onAbort = (): number => timers.push(killAfter(interruptGraceMs, 'was interrupted'))
  signal?.addEventListener('abort', onAbort, { once: true })

  const [status, exitSignal] = await once(child, 'exit').finally(() => {
    signal?.removeEventListener('abort', onAbort)
    for (const timer of timers) clearTimeout(timer)
  })
  if (status === 0) return

  await pause(outputDrainMs)
  onFailure(flag, machine, getOutput().trim())
  throw new Error(killReason ?? `exited with ${exitSignal ?? `status ${status}`}`)
}

export const createCommandSwitch = (
  commands: PowerCommands,
  { onFailure, timeoutMs = defaultTimeoutMs }: PowerCommandOptions,
): PowerSwitch => {
  const run = (
    action: keyof PowerCommands,
    machine: string,
    signal?: AbortSignal,
  ): Promise<void> => {
    const flag = `--power-${action}`
    const wait = { waitsFor: `the command of ${flag} for ${machine}`, withinMs: timeoutMs }

    return whileWaiting(wait, () =>
      runCommand({ flag, command: commands[action], machine }, { onFailure, timeoutMs }, signal),
    )
  }

  return {
    turnOff: (machine, signal) => run('off', machine, signal),
    turnOn: (machine) => run('on', machine),
    offWithinMs: 60_000,
  }
}
