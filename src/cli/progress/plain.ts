import type { Event } from '../../model/event.js'
import type { Sink } from '../context.js'
import { duration } from '../duration.js'
import { startedLine } from './drill-words.js'
import { amountText, type Look } from './frame.js'
import type { Progress } from './live.js'
import { emptyRun, stepWord, takeEvent } from './state.js'
import { lastingLines } from './words.js'

const quietMs = 10_000
/** After this time without a line, the log says what is still running. */
const silenceMs = 60_000

/**
 * One line for each important event, with the time since the start: for logs, pipes and continuous
 * integration.
 */
export const plainProgress = (
  verb: string,
  err: Sink,
  look: Look,
  nowMs: () => number,
): Progress => {
  const state = emptyRun(verb, nowMs())
  const reportedMs = new Map<string, number>()
  let saidMs = state.nowMs

  const say = (text: string) => {
    saidMs = state.nowMs
    const stamp = `${(Math.max(0, state.nowMs - state.startedMs) / 1000).toFixed(1)}s`.padStart(7)
    err.write(`${look.palette.dim(stamp)}  ${text}\n`)
  }

  const recently = (key: string): boolean => {
    const before = reportedMs.get(key)
    if (before !== undefined && state.nowMs - before < quietMs) return true
    reportedMs.set(key, state.nowMs)
    return false
  }

  const remind = (): void => {
    if (nowMs() - saidMs < silenceMs) return

    state.nowMs = nowMs()
    // Work outside of the steps has no event for its end.
    const open = [...state.running.values()].filter(({ step, title }) => title !== step)
    for (const { machine, title, startedMs, amount } of open.slice(0, 5)) {
      const note = amount?.note ? ` (${amount.note})` : ''
      say(
        `${machine ? `${machine}: ` : ''}not done after ${duration(state.nowMs - startedMs)}: ${title}${note}`,
      )
    }
  }

  const timer = setInterval(remind, quietMs).unref()
  return {
    take: (event: Event) => {
      takeEvent(state, event)
      const title = (id: string) => state.stages.find((stage) => stage.id === id)?.title ?? id
      if (event.type === 'run.started') {
        const machines = event.machines.length > 0 ? `: ${event.machines.length} machines` : ''
        say(`${event.verb} ${state.cluster}${machines}`)
      } else if (event.type === 'steps.planned') {
        // Steps can turn out to be done already.
        say(`${state.verb === 'drill' ? '' : 'checking '}${event.steps} ${stepWord(state.verb)}`)
      } else if (event.type === 'drill.fault.started') {
        say(startedLine(event))
      } else if (event.type === 'step.done' && event.changed) {
        const where = event.machine ? `${event.machine}: ` : ''
        say(`${where}${event.title} ${look.palette.dim(`(${duration(event.ms)})`)}`)
      } else if (
        event.type === 'step.progress' &&
        ((event.total > 0 && event.done >= event.total) || !recently(event.step))
      ) {
        const amount = state.running.get(`${event.step}\n${event.machine ?? ''}`)
        if (amount?.amount) {
          say(
            `${event.machine ? `${event.machine}: ` : ''}${amount.title}: ${amountText(amount.amount)}`,
          )
        }
      } else if (event.type !== 'check.changed' || !recently(event.result.id)) {
        for (const line of lastingLines(event, look.glyphs, look.palette, title)) say(line)
      }
    },
    close: () => clearInterval(timer),
  }
}
