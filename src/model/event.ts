import type { CheckResult } from './check.js'
import type { Problem } from './problem.js'

/** Effect of a change on one class of clients. */
export interface ClientStats {
  /** `new connection`, `new connection, one retry`, `writes`, ..., or the URL of an application. */
  name: string
  requests: number
  failed: number
  /** Longest time without a successful request. */
  longestMs: number
  /** For an application whose requests failed: the causes found in its Kubernetes objects. */
  causes?: string[]
}

/** The requests that quorate itself sends while it measures. */
export interface Load {
  requestsPerSecond: number
  /** Time between two new connections. Outages are accurate to this time. */
  resolutionMs: number
  /**
   * Why the request rate is below the maximum: this computer ran out of CPU time, or the cluster
   * responded slowly.
   */
  limitedBy?: 'processor' | 'cluster'
}

/**
 * Progress events of a command. The terminal, JSON lines and the journal all use this stream.
 * `step` is the id of a planned step ('etcd/start/cp-1'), `machine` the lane in which it is drawn.
 */
export type EventBody =
  | {
      type: 'run.started'
      /** The command: `up`, `apply`, ... */
      verb: string
      cluster: string
      /** The provider: local containers (`lab`) or existing hosts. */
      place: 'lab' | 'hosts'
      machines: string[]
      /** A run starts before it has a plan, so `steps.planned` adds to this. */
      steps: number
    }
  | { type: 'steps.planned'; steps: number }
  /** `machines` are those of the current batch. `done` and `total` count those of all batches. */
  | {
      type: 'rollout.progress'
      batch: number
      batches: number
      machines: string[]
      done: number
      total: number
    }
  | { type: 'stage.started'; stage: string; title: string }
  | { type: 'stage.done'; stage: string; ms: number }
  | { type: 'step.started'; step: string; title: string; machine?: string; reason?: string }
  | {
      type: 'step.progress'
      step: string
      machine?: string
      done: number
      total: number
      unit: string
      note?: string
    }
  | {
      type: 'step.done'
      step: string
      title: string
      machine?: string
      ms: number
      changed: boolean
    }
  | {
      type: 'step.failed'
      step: string
      title: string
      machine?: string
      ms: number
      problem: Problem
      detail?: string
    }
  /** A step, or else the command itself, has been waiting for `ms`. `withinMs` null = no limit. */
  | {
      type: 'wait.progress'
      step?: string
      machine?: string
      waitsFor: string
      ms: number
      withinMs: number | null
    }
  | { type: 'wait.done'; step?: string; machine?: string }
  | { type: 'note'; level: 'info' | 'warning'; text: string; machine?: string }
  /** A valid configuration or state that the user should know about. */
  | { type: 'warned'; problem: Problem }
  | { type: 'check.changed'; result: CheckResult }
  /**
   * A drill starts fault `n` of `of`. `victims`: the machines that have the role now. `predictedMs`
   * null = no limit.
   */
  | {
      type: 'drill.fault.started'
      n: number
      of: number
      fault: string
      title: string
      role: string
      /** Set for an experiment that tests the drill itself. `n` and `of` count these too. */
      isControl?: true
      victims: string[]
      predictedMs: number | null
    }
  | { type: 'drill.fault.phase'; n: number; fault: string; phase: string }
  | {
      type: 'drill.fault.done'
      n: number
      of: number
      fault: string
      title: string
      isControl?: true
      victims: string[]
      verdict: 'pass' | 'fail' | 'not-evaluated'
      /** Class of clients that was measured. */
      probe: string
      /** From the first failed request to the last. */
      spanMs: number
      /** The longest uninterrupted run of failed requests. */
      longestMs: number
      /** Other clients whose outage was at least a second longer, the longest first. */
      others?: { probe: string; spanMs: number }[]
      predictedMs: number | null
      /**
       * From reverting the fault until all checks passed. null = they did not, or were not awaited.
       */
      redundancyMs: number | null
      /** Whether all acknowledged writes survived. */
      safety: 'valid' | 'violated' | 'unknown'
      reasons: string[]
      applications?: { url: string; verdict: 'pass' | 'fail' | 'not-evaluated'; says: string }[]
      ms: number
    }
  /**
   * Every few seconds while clients measure. `clients`: preliminary totals. `recent`: new
   * connections since the last such event.
   */
  | {
      type: 'clients.sampled'
      clients: ClientStats[]
      recent: { requests: number; failed: number; slowMs: number | null }
    }
  /** `incomplete`: the reason if the measurement ended before the change. */
  | { type: 'clients.measured'; clients: ClientStats[]; load?: Load; incomplete?: string }
  | { type: 'run.finished'; verb: string; ok: boolean; ms: number; changed: number }

/** `run` is the id of the quorate invocation that emitted the event. */
export type Event = { v: 1; run: string; seq: number; at: string } & EventBody

/** Accepts events without their common fields, which the run adds (run/journal.ts). */
export type Emit = (body: EventBody) => void
