import { phaseWords } from '../../drill/report/phase-words.js'
import { describe } from '../../model/codes.js'
import type { Event } from '../../model/event.js'
import type { Activity } from '../../model/view.js'

/**
 * Limits of the lists, so that a view stays small however long a run takes. `requests` covers five
 * minutes.
 */
const most = { log: 30, faults: 100, requests: 150 }

/** An activity while its events are read. */
export interface Reduced extends Omit<Activity, 'running'> {
  /** By step and machine. */
  steps: Map<string, Activity['running'][number]>
}

const append = <T>(list: T[], item: T, limit: number): void => {
  if (list.push(item) > limit) list.shift()
}

const on = (machine: string | undefined): { machine?: string } => (machine ? { machine } : {})

const take = (state: Reduced, event: Event): void => {
  const { at } = event
  const log = (entry: Omit<Activity['log'][number], 'at'>): void =>
    append(state.log, { at, ...entry }, most.log)

  switch (event.type) {
    case 'steps.planned':
      state.total += event.steps
      break
    case 'step.started':
      state.steps.set(`${event.step}\n${event.machine}`, {
        title: event.title,
        since: at,
        ...on(event.machine),
      })
      break
    case 'step.done':
      state.steps.delete(`${event.step}\n${event.machine}`)
      if (state.verb !== 'drill') state.done++
      if (event.changed) log({ level: 'done', text: event.title, ...on(event.machine) })
      break
    case 'step.failed':
      state.steps.delete(`${event.step}\n${event.machine}`)
      log({
        level: 'failed',
        text: `${event.title}: ${describe(event.problem).message}`,
        code: event.problem.code,
        ...on(event.machine),
      })
      break
    case 'note':
      if (event.level === 'warning') {
        log({ level: 'warning', text: event.text, ...on(event.machine) })
      }
      break
    case 'warned':
      log({
        level: 'warning',
        text: describe(event.problem).message,
        code: event.problem.code,
        ...on(event.problem.machine),
      })
      break
    case 'drill.fault.started':
      state.fault = {
        title: event.title,
        victims: event.victims,
        phase: phaseWords('prepare'),
        predictedMs: event.predictedMs,
      }
      break
    case 'drill.fault.phase':
      if (state.fault) state.fault.phase = phaseWords(event.phase)
      break
    case 'drill.fault.done': {
      const { n, title, victims, verdict, spanMs, reasons } = event
      append(state.faults, { n, title, victims, verdict, outageMs: spanMs, reasons }, most.faults)
      state.done++
      delete state.fault

      break
    }
    case 'clients.sampled':
      state.clients = event.clients
      append(state.requests, { at, ...event.recent }, most.requests)
      break
    case 'clients.measured':
      state.clients = event.clients
      break
    case 'run.finished':
      state.state = event.ok ? 'done' : 'failed'
      break
  }

  state.lastAt = at
}

/**
 * The latest run after one more event of the journal. It changes `state`, and ignores events that
 * it does not know.
 */
export const reduceActivity = (state: Reduced | undefined, event: Event): Reduced | undefined => {
  if (event.type === 'run.started') {
    const { run, verb, at, steps: total = 0 } = event
    const lists = { steps: new Map(), log: [], faults: [], clients: [], requests: [] }
    return { run, verb, state: 'running', startedAt: at, lastAt: at, done: 0, total, ...lists }
  }

  if (state?.run === event.run) take(state, event)
  return state
}

/**
 * `isLocked`: whether a process has the lock of the cluster. Every run has it until its last event
 * is written.
 */
export const activityOf = ({ steps, ...reduced }: Reduced, isLocked: boolean): Activity => {
  const { fault, ...rest } = structuredClone(reduced)
  if (rest.state === 'running' && isLocked) {
    return { ...rest, running: [...steps.values()], ...(fault ? { fault } : {}) }
  }
  return { ...rest, running: [], state: rest.state === 'running' ? 'killed' : rest.state }
}
