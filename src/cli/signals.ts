import { setMaxListeners } from 'node:events'
import { isatty } from 'node:tty'
import { restoreTerminal } from './progress/terminal.js'

export interface Interrupts {
  signal: AbortSignal
  /**
   * True while a user's program (ssh, kubectl) controls the terminal, so Ctrl-C is for that
   * program.
   */
  leaveToChild(on: boolean): void
  /** Requests a stop at the next safe point. Does not count as Ctrl-C. */
  stop(): void
}

/**
 * The first Ctrl-C requests a stop at the next safe point, the second ends the process at once with
 * status 130. The progress view prints the message about it. A terminal that closes also requests a
 * stop, but never ends the process: the shell, the kernel and systemd can each send SIGHUP. Node
 * cancels the effect of `nohup`, so a process without a terminal ignores SIGHUP here.
 */
export const interrupts = (
  err: { write(text: string): unknown; isTTY?: boolean },
  exit: (status: number) => void,
  hasTerminal = [0, 1, 2].some((stream) => isatty(stream)),
): Interrupts => {
  const controller = new AbortController()
  // Every request listens to it, and a large cluster has many at once.
  setMaxListeners(0, controller.signal)

  let child = false
  let asked = false
  const stop = () => controller.abort()

  const onSignal = (name: NodeJS.Signals) => {
    if (child && name === 'SIGINT') return
    if (asked) {
      if (err.isTTY) err.write(restoreTerminal)
      exit(130)
      return
    }

    asked = true
    stop()
  }

  for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, onSignal)
  process.on('SIGHUP', () => {
    if (hasTerminal) stop()
  })

  return {
    signal: controller.signal,
    leaveToChild: (on) => {
      child = on
    },
    stop,
  }
}
