import { plural } from '../../drill/report/format.js'
import type { Event } from '../../model/event.js'
import type { Sink } from '../context.js'
import { createCountedLines } from './counted-lines.js'
import { renderFaultStarted } from './drill-events.js'
import type { ProgressStyle } from './frame.js'
import { limitNotes } from './large-run.js'
import type { Progress } from './live.js'
import { createCheckFilter, renderPermanentLines } from './permanent-lines.js'
import { createRunState, updateRunState } from './state.js'
import { createStepLines } from './step-lines.js'

/** After this time without a line, the log says what is still running. */
const reminderMs = 60_000
const reminderPollMs = 10_000

/**
 * Prints one line for each important event, with the time since the start: for logs, pipes and
 * continuous integration.
 */
export const startPlainProgress = (
  command: string,
  err: Sink,
  style: ProgressStyle,
  nowMs: () => number,
): Progress => {
  const state = createRunState(command, nowMs())
  const reportedMs = new Map<string, number>()
  let lastPrintedMs = state.nowMs

  const print = (text: string) => {
    lastPrintedMs = state.nowMs
    const stamp = `${(Math.max(0, state.nowMs - state.startedMs) / 1000).toFixed(1)}s`.padStart(7)
    err.write(`${style.palette.dim(stamp)}  ${text}\n`)
  }

  /** Whether `key` was reported too recently. If not, records it as reported now. */
  const isThrottled = (key: string, intervalMs: number): boolean => {
    const previousMs = reportedMs.get(key)
    if (previousMs !== undefined && state.nowMs - previousMs < intervalMs) return true

    reportedMs.set(key, state.nowMs)
    return false
  }

  const countedLines = createCountedLines(state, isThrottled, style.verbose)
  const stepLines = createStepLines(state, style)
  const isNewCheckResult = createCheckFilter()
  const withLimitedNotes = limitNotes(state)

  const remind = (): void => {
    if (nowMs() - lastPrintedMs < reminderMs) return

    state.nowMs = nowMs()
    const runningSteps = [...state.running.values()].filter((step) => !step.hasOnlyProgress)
    for (const step of runningSteps.slice(0, 5)) print(stepLines.renderReminder(step))
  }

  const render = (event: Event): string[] => {
    switch (event.type) {
      case 'run.started': {
        const { length } = event.machines
        const machines = length > 0 ? `: ${plural(length, 'machine')}` : ''
        return [`${event.verb} ${state.cluster}${machines}`]
      }
      case 'steps.planned':
        if (state.command === 'drill') return [plural(event.steps, 'fault')]

        // Say "checking", because planned steps can turn out to be done already.
        return style.verbose ? [`checking ${plural(event.steps, 'step')}`] : []
      case 'drill.fault.started':
        return [renderFaultStarted(event)]
      default:
        return stepLines.render(event) ?? renderPermanentLines(event, state, style)
    }
  }

  const timer = setInterval(remind, reminderPollMs).unref()

  return {
    take: (received: Event) => {
      updateRunState(state, received)
      const event = withLimitedNotes(received)
      if (!event || !isNewCheckResult(event)) return

      if (event.type === 'stage.done') countedLines.flush().forEach(print)
      for (const line of countedLines.replace(event) ?? render(event)) print(line)
    },
    close: () => {
      clearInterval(timer)
      countedLines.flush().forEach(print)
    },
  }
}
