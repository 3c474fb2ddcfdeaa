import { setMaxListeners } from 'node:events'
import { isatty } from 'node:tty'
import { restoreTerminal } from './progress/terminal.js'

export interface Interrupts {
  signal: AbortSignal
  /** Set while a child process (ssh, kubectl) controls the terminal and handles Ctrl-C itself. */
  leaveToChild(on: boolean): void
  /** Lets the first signal end a command that changes nothing. See `CommandSpec.readOnly`. */
  endAtOnce(readOnly: 'local' | 'remote'): void
  /** Requests a stop at the next safe point. Does not count as Ctrl-C. */
  stop(): void
}

const interruptSignals = ['SIGINT', 'SIGTERM'] as const

/** The time that a read-only command has to end by itself. */
const cleanUpMs = 500

/**
 * Installs the signal handlers. The first Ctrl-C requests a stop at the next safe point, the second
 * exits at once with status 130. The progress view prints the message about it. A terminal that
 * closes also requests a stop, but never forces an exit: the shell, the kernel and systemd can each
 * send SIGHUP. Node cancels the effect of `nohup`, so a process without a terminal ignores SIGHUP
 * here.
 */
export const handleInterrupts = (
  err: { write(text: string): unknown; isTTY?: boolean },
  exit: (status: number) => void,
  hasTerminal = [0, 1, 2].some((stream) => isatty(stream)),
): Interrupts => {
  const controller = new AbortController()
  // Lift Node's listener limit: every request listens to this signal, and a large cluster has many
  // at once.
  setMaxListeners(0, controller.signal)

  let childOwnsTerminal = false
  let wasInterrupted = false
  let isReadOnly = false
  const stop = () => controller.abort()

  const onSignal = (name: NodeJS.Signals) => {
    if (childOwnsTerminal && name === 'SIGINT') return
    if (wasInterrupted) {
      if (err.isTTY) err.write(restoreTerminal)
      exit(130)
      return
    }

    wasInterrupted = true
    stop()
    if (isReadOnly) setTimeout(() => endBySignal(name), cleanUpMs).unref()
  }

  // Without a handler, the kernel ends the process, even while it computes.
  const removeHandlers = (): void => {
    for (const name of interruptSignals) process.off(name, onSignal)
  }

  // An exit alone would wait for a thread that is blocked in a pipe.
  const endBySignal = (name: NodeJS.Signals): void => {
    if (err.isTTY) err.write(restoreTerminal)

    removeHandlers()
    process.once('exit', () => process.kill(process.pid, name))
    exit(130)
  }

  for (const name of interruptSignals) process.on(name, onSignal)
  process.on('SIGHUP', () => {
    if (hasTerminal) stop()
  })

  return {
    signal: controller.signal,
    leaveToChild: (on) => {
      childOwnsTerminal = on
    },
    endAtOnce: (readOnly) => {
      isReadOnly = true
      if (readOnly === 'local') removeHandlers()
    },
    stop,
  }
}
