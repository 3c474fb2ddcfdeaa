import type { ClientStats } from './event.js'
import type { Snapshot } from './snapshot.js'

/**
 * What the page of `quorate dashboard` shows. Times are ISO 8601 on the clock of the computer that
 * runs quorate.
 */
export interface View {
  /**
   * When the view was sent. The browser may be on another computer, so it calculates ages from this
   * time.
   */
  at: string
  snapshot: Snapshot
  /** The running change or drill, or else the last one. */
  activity?: Activity
  /** Newest first. */
  reports: ReportLink[]
}

/**
 * The server sends the event `heartbeat`, with its time as data, this often. Each `View` is a plain
 * message with JSON as data.
 */
export const heartbeatMs = 2000

/** One run of another quorate process on this computer. */
export interface Activity {
  /** Id of the run. */
  run: string
  /** The command: `apply`, `upgrade`, `drill`, ... */
  verb: string
  /** `killed`: its process has exited without a result. */
  state: 'running' | 'done' | 'failed' | 'killed'
  startedAt: string
  /** Time of its last event. */
  lastAt: string
  /** Counts steps, or the faults of a drill. `total` is 0 until there is a plan, and can grow. */
  done: number
  total: number
  /** Steps in progress. */
  running: { title: string; machine?: string; since: string }[]
  /** The last steps that changed something or failed, and warnings. Oldest first. */
  log: {
    at: string
    level: 'done' | 'warning' | 'failed'
    text: string
    machine?: string
    code?: string
  }[]
  /** The fault that a drill tests now. `phase` is display text. `predictedMs` null = no limit. */
  fault?: { title: string; victims: string[]; phase: string; predictedMs: number | null }
  /** The faults that a drill has tested, oldest first. */
  faults: {
    n: number
    title: string
    victims: string[]
    verdict: 'pass' | 'fail' | 'not-evaluated'
    outageMs: number
    reasons: string[]
  }[]
  /** What each class of clients has noticed so far. Empty if nothing is measured. */
  clients: ClientStats[]
  /**
   * New connections to the endpoint in the last minutes, oldest first. `slowMs` is the 95th
   * percentile; null without a success.
   */
  requests: { at: string; requests: number; failed: number; slowMs: number | null }[]
}

/** The report of an earlier drill. Its page is at `reports/ID`, relative to the dashboard. */
export interface ReportLink {
  id: string
  startedAt: string
  /** Number of faults with each verdict. An application that has not passed counts, too. */
  passed: number
  failed: number
  notEvaluated: number
}
