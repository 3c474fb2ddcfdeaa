import { pause } from '../../../base/clock.js'
import { describeError } from '../../../base/reason.js'
import type { Machine } from '../../../machine/machine.js'

/** Maximum delay of a Node timer. */
const forEverMs = 2_147_483_647
const retryMs = 300
/** Maximum pause between attempts. If the pod or perl is missing, frequent attempts do not help. */
const mostRetryMs = 2400

export interface AgentOptions {
  machine: Machine
  /** Shell text, created for each session. Undefined = nothing to run now, try later. */
  script: () => string | undefined
  onLine: (line: string) => void
  /** The session ended, so the state is unknown from now on. */
  onEnd?: (reason: string) => void
  /** A session without output for this long is closed and restarted. */
  silentMs: number
  signal: AbortSignal
}

/**
 * Keeps one agent running on a machine in one long session, and restarts it after failures, until
 * the signal aborts. Never throws. The agent on the machine ends by itself after a lost connection,
 * because it cannot write its next line.
 */
export const keepAgent = async ({
  machine,
  script,
  onLine,
  onEnd,
  silentMs,
  signal,
}: AgentOptions): Promise<void> => {
  let waitMs = retryMs
  while (!signal.aborted) {
    const text = script()
    if (text === undefined) {
      await pause(retryMs, signal)
      continue
    }

    const silence = new AbortController()
    let heardMs = performance.now()
    const watch = setInterval(
      () => {
        if (performance.now() - heardMs > silentMs) {
          silence.abort(new Error(`silent for ${silentMs} ms`))
        }
      },
      Math.max(50, silentMs / 4),
    )

    let reason = 'ended'
    try {
      const result = await machine.sh(text, {
        timeoutMs: forEverMs,
        allowFailure: true,
        signal: AbortSignal.any([signal, silence.signal]),
        onLine: (line) => {
          heardMs = performance.now()
          if (line.startsWith('hello ')) waitMs = retryMs
          onLine(line)
        },
      })

      reason = `exit status ${result.exit} ${result.stderr.trim().split('\n').at(-1) ?? ''}`
        .trim()
        .slice(0, 200)
    } catch (error) {
      reason = describeError(error)
    } finally {
      clearInterval(watch)
    }

    if (signal.aborted) return

    onEnd?.(reason)
    await pause(waitMs, signal)
    waitMs = Math.min(waitMs * 2, mostRetryMs)
  }
}
