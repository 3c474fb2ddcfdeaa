// Reconstructs the progress of the latest quorate command (a "run") from the events in the
// cluster's journal, for the dashboard's activity card.

import { getFaultPhaseLabel } from '../../drill/report/phase-labels.js'
import { getProblemTexts } from '../../model/codes.js'
import type { Event } from '../../model/event.js'
import type { Activity } from '../../model/view.js'

/**
 * Limits of the lists, so that a view stays small however long a run takes. `requests` covers five
 * minutes.
 */
const limits = { log: 30, faults: 100, requests: 150 }

/** The state of a run, accumulated from its journal events. */
export interface ActivityState extends Omit<Activity, 'running'> {
  /** The running steps, keyed by step id and machine. */
  steps: Map<string, Activity['running'][number]>
}

const append = <T>(list: T[], item: T, limit: number): void => {
  if (list.push(item) > limit) list.shift()
}

const toMachineField = (machine: string | undefined): { machine?: string } =>
  machine ? { machine } : {}

const applyEvent = (state: ActivityState, event: Event): void => {
  const { at } = event
  const log = (entry: Omit<Activity['log'][number], 'at'>): void =>
    append(state.log, { at, ...entry }, limits.log)

  switch (event.type) {
    case 'steps.planned':
      state.total += event.steps
      break
    case 'step.started':
      state.steps.set(`${event.step}\n${event.machine}`, {
        title: event.title,
        since: at,
        ...toMachineField(event.machine),
      })
      break
    case 'step.done':
      state.steps.delete(`${event.step}\n${event.machine}`)
      // A drill's progress counts faults instead of steps.
      if (state.verb !== 'drill') state.done++
      if (event.changed) log({ level: 'done', text: event.title, ...toMachineField(event.machine) })
      break
    case 'step.failed':
      state.steps.delete(`${event.step}\n${event.machine}`)
      log({
        level: 'failed',
        text: `${event.title}: ${getProblemTexts(event.problem).message}`,
        code: event.problem.code,
        ...toMachineField(event.machine),
      })
      break
    case 'note':
      if (event.level === 'warning') {
        log({ level: 'warning', text: event.text, ...toMachineField(event.machine) })
      }
      break
    case 'warned':
      log({
        level: 'warning',
        text: getProblemTexts(event.problem).message,
        code: event.problem.code,
        ...toMachineField(event.problem.machine),
      })
      break
    case 'drill.fault.started':
      state.fault = {
        title: event.title,
        victims: event.victims,
        phase: getFaultPhaseLabel('prepare'),
        predictedMs: event.predictedMs,
      }
      break
    case 'drill.fault.phase':
      if (state.fault) state.fault.phase = getFaultPhaseLabel(event.phase)
      break
    case 'drill.fault.done': {
      const { n, title, victims, verdict, spanMs, reasons } = event
      append(state.faults, { n, title, victims, verdict, outageMs: spanMs, reasons }, limits.faults)
      state.done++
      delete state.fault

      break
    }
    case 'clients.sampled':
      state.clients = event.clients
      append(state.requests, { at, ...event.recent }, limits.requests)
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
 * Applies a journal event and returns the state of the latest run. Mutates `state`, and ignores
 * unknown events.
 */
export const reduceActivity = (
  state: ActivityState | undefined,
  event: Event,
): ActivityState | undefined => {
  if (event.type === 'run.started') {
    const { run, verb, at, steps: total = 0 } = event
    const lists = { steps: new Map(), log: [], faults: [], clients: [], requests: [] }
    return { run, verb, state: 'running', startedAt: at, lastAt: at, done: 0, total, ...lists }
  }

  if (state?.run === event.run) applyEvent(state, event)
  return state
}

/**
 * Converts the state to what the page shows. `isLocked` says whether a process holds the cluster
 * lock. A run holds it until its last event is written, so an unfinished run without it was killed.
 */
export const toActivity = ({ steps, ...state }: ActivityState, isLocked: boolean): Activity => {
  const { fault, ...activity } = structuredClone(state)
  if (activity.state === 'running' && isLocked) {
    return { ...activity, running: [...steps.values()], ...(fault ? { fault } : {}) }
  }
  return {
    ...activity,
    running: [],
    state: activity.state === 'running' ? 'killed' : activity.state,
  }
}
