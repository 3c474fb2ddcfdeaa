import { pause } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { parseApiError } from '../../../client/kubernetes-error.js'
import type { MachineClock } from './clock.js'
import type { AgentResults } from './request-agents.js'

/** Not a divisor of the agent's second, so that some of its heartbeats are read without delay. */
const pollIntervalMs = 430
const deadlineMs = 3000

/**
 * Returns a function that reads the lines since its last successful call. A followed log would end
 * with the API server that serves it, so this polls.
 */
export const createLogReader = (
  client: KubernetesClient,
  podPath: string,
): ((signal?: AbortSignal) => Promise<string[]>) => {
  let previousLines: string[] = []

  return async (signal) => {
    // `sinceTime` has whole seconds, so two responses overlap.
    const lastTime = previousLines.at(-1)?.split(' ')[0]?.replace(/\.\d+/, '')
    const query = new URLSearchParams({
      timestamps: 'true',
      ...(lastTime && { sinceTime: lastTime }),
    })
    const path = `${podPath}/log`
    const { status, body } = await client.raw('GET', `${path}?${query}`, {
      deadlineMs,
      ...(signal && { signal }),
    })

    const text = body.toString('utf8')
    if (status !== 200) throw parseApiError(status, text, client.endpoint, `GET ${path}`)

    // The last line can be incomplete, and the kubelet's own errors have no timestamp.
    const lines = text
      .split('\n')
      .slice(0, -1)
      .filter((line) => /^\d{4}-\S+ /.test(line))
    const known = new Set(previousLines)
    if (lines.length > 0) previousLines = lines

    return lines.filter((line) => !known.has(line)).map((line) => line.slice(line.indexOf(' ') + 1))
  }
}

/** Adds lines that may have waited in a log for a long time. */
export const addLoggedLines = (
  lines: readonly string[],
  results: AgentResults,
  clock: MachineClock,
): void => {
  const isStart = (line: string): boolean => line.startsWith('hello ')

  // Only the newest line tells the present time of the pod, so it must set the clock first.
  const newest = lines.findLast((line) => isStart(line) || line.startsWith('. '))
  if (newest) clock.observe(Number(newest.split(' ')[1]), lines.some(isStart))

  for (const line of lines) {
    if (!isStart(line)) results.line(line, clock)
  }
}

/** Reads the results of the agent in a pod until the signal aborts. Never throws. */
export const followPodLog = async (
  client: KubernetesClient,
  podPath: string,
  results: AgentResults,
  clock: MachineClock,
  signal: AbortSignal,
): Promise<void> => {
  const readNewLines = createLogReader(client, podPath)

  while (!signal.aborted) {
    try {
      addLoggedLines(await readNewLines(signal), results, clock)
    } catch (error) {
      results.notes = [describeError(error)]
    }

    await pause(pollIntervalMs, signal)
  }
}
