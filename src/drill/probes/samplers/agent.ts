// An agent is a long-running script that the drill starts on a machine over SSH. It prints `hello`
// and then its measurements, line by line.

import { pause } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import type { Machine } from '../../../machine/machine.js'

/** Maximum delay of a Node timer. */
const maxTimerMs = 2_147_483_647
const retryMs = 300
/** Maximum pause between attempts. If the pod or perl is missing, frequent attempts do not help. */
const maxRetryMs = 2400

export interface AgentOptions {
  machine: Machine
  /** Shell script, created for each session. Undefined = nothing to run now, try later. */
  script: () => string | undefined
  onLine: (line: string) => void
  /** The session ended, so the state is unknown from now on. */
  onEnd?: (reason: string) => void
  /** A session without output for this long is closed and restarted. */
  idleTimeoutMs: number
  signal: AbortSignal
}

/**
 * Keeps one agent running on a machine in one long session, and restarts it after failures, until
 * the signal aborts. Never throws. The agent on the machine exits by itself after a lost
 * connection or when quorate is killed, because it can no longer write.
 */
export const superviseAgent = async ({
  machine,
  script,
  onLine,
  onEnd,
  idleTimeoutMs,
  signal,
}: AgentOptions): Promise<void> => {
  let backoffMs = retryMs
  while (!signal.aborted) {
    const scriptText = script()
    if (scriptText === undefined) {
      await pause(retryMs, signal)
      continue
    }

    const idleController = new AbortController()
    let lastOutputMs = performance.now()
    const watchdog = setInterval(
      () => {
        if (performance.now() - lastOutputMs > idleTimeoutMs) {
          idleController.abort(new Error(`silent for ${idleTimeoutMs} ms`))
        }
      },
      Math.max(50, idleTimeoutMs / 4),
    )

    let reason = 'ended'
    try {
      const result = await machine.sh(scriptText, {
        timeoutMs: maxTimerMs,
        allowFailure: true,
        signal: AbortSignal.any([signal, idleController.signal]),
        onLine: (line) => {
          lastOutputMs = performance.now()
          if (line.startsWith('hello ')) backoffMs = retryMs
          onLine(line)
        },
      })

      const lastErrorLine = result.stderr.trim().split('\n').at(-1) ?? ''
      reason = `exit status ${result.exit} ${lastErrorLine}`.trim().slice(0, 200)
    } catch (error) {
      reason = describeError(error)
    } finally {
      clearInterval(watchdog)
    }

    if (signal.aborted) return

    onEnd?.(reason)
    await pause(backoffMs, signal)
    backoffMs = Math.min(backoffMs * 2, maxRetryMs)
  }
}
