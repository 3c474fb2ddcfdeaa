import { setMaxListeners } from 'node:events'
import type { Fleet } from '../../../machine/fleet.js'
import type { Cluster } from '../../../model/cluster.js'
import { isVoid, type Sample, type Series } from '../samples.js'
import { superviseAgent } from './agent.js'
import { createMachineClocks, type MachineClock } from './clock.js'

const idleTimeoutMs = 4000

/** A process on a machine that sends requests (guest/probes/requests.pl). */
export interface RequestAgent {
  machine: string
  classes: readonly { key: string; probe: string; intervalMs: number }[]
  /** Shell script, created for each session. Undefined = not known yet. */
  script: () => string | undefined
}

/** Parses and collects the output of one agent. in-cluster-script.ts describes its format. */
export class AgentResults {
  readonly samples = new Map<string, Sample[]>()
  #stalls: { fromMs: number; toMs: number }[] = []
  /** The latest unrecognized output and exit reasons, to explain an agent without samples. */
  notes: string[] = []

  constructor(private readonly getIntervalMs: (key: string) => number) {}

  /** Handles one line: `hello` starts a session, `.` is a heartbeat, `v` a stall, `s` a sample. */
  line(line: string, clock: MachineClock): void {
    const [lineType, ...fields] = line.split(' ')
    if (lineType === 'hello' || lineType === '.') {
      clock.observe(Number(fields[0]), lineType === 'hello')
    } else if (lineType === 'v') {
      this.#stalls.push({
        fromMs: clock.toLocal(Number(fields[0])),
        toMs: clock.toLocal(Number(fields[1])),
      })
    } else if (lineType === 's') {
      this.#addSample(fields, clock)
    } else if (!line.startsWith('+')) {
      this.notes = [...this.notes.slice(-4), line.slice(0, 200)]
    }
  }

  #addSample(fields: readonly string[], clock: MachineClock): void {
    const [key = '', dueTime, duration, ...causeWords] = fields
    const atMs = clock.toLocal(Number(dueTime))
    const tookMs = Number(duration)
    const cause = causeWords.join(' ')

    let stalledMs = 0
    for (const stall of this.#stalls) {
      const overlapMs = Math.min(stall.toMs, atMs + tookMs) - Math.max(stall.fromMs, atMs)
      stalledMs += Math.max(0, overlapMs)
    }

    const samples = this.samples.get(key) ?? []
    samples.push({
      atMs,
      tookMs,
      ok: cause === '',
      ...(cause === '' ? {} : { why: cause }),
      ...(isVoid(stalledMs, tookMs, this.getIntervalMs(key)) ? { void: true as const } : {}),
    })
    this.samples.set(key, samples)

    if (this.#stalls.length > 200) this.#stalls = this.#stalls.slice(-100)
  }
}

export interface InClusterSampler {
  series(fromMs: number, toMs: number): Series[]
  forget(beforeMs: number): void
  /** Machines without any result, with the last output of their sessions. */
  listUnresponsive(): { machine: string; lastOutput: string }[]
  stop(): void
}

/** Delivers the output of an agent to `results`, until the signal aborts. Never throws. */
type AgentReader = (
  results: AgentResults,
  clock: MachineClock,
  signal: AbortSignal,
) => Promise<void>

/** Collects the samples of agents until `stop`, however their output reaches this computer. */
export const collectAgentResults = (
  sources: readonly (Omit<RequestAgent, 'script'> & { clock: MachineClock; read: AgentReader })[],
): InClusterSampler => {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)

  const agents = sources.map((agent) => ({
    ...agent,
    results: new AgentResults(
      (key) => agent.classes.find((requestClass) => requestClass.key === key)?.intervalMs ?? 0,
    ),
  }))

  for (const { read, results, clock } of agents) void read(results, clock, controller.signal)

  return {
    series: (fromMs, toMs) =>
      agents.flatMap(({ machine, results, clock, classes }) =>
        classes.map(({ key, probe, intervalMs }) => ({
          probe,
          server: machine,
          intervalMs,
          ownDelayMs: clock.uncertaintyMs,
          samples: (results.samples.get(key) ?? [])
            .filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs)
            .sort((a, b) => a.atMs - b.atMs),
        })),
      ),
    forget: (beforeMs) => {
      for (const { results } of agents) {
        for (const [key, samples] of results.samples) {
          const recentSamples = samples.filter((sample) => sample.atMs >= beforeMs)
          results.samples.set(key, recentSamples)
        }
      }
    },
    listUnresponsive: () =>
      agents
        .filter(({ results }) => results.samples.size === 0)
        .map(({ machine, results }) => ({ machine, lastOutput: results.notes.at(-1) ?? '' })),
    stop: () => controller.abort(),
  }
}

/**
 * Keeps the agents running over SSH until `stop`. A machine that is directly affected by a fault
 * reports nothing, which does not count as a failure.
 */
export const runAgents = (
  { cluster, fleet }: { cluster: Cluster; fleet: Fleet },
  agents: readonly RequestAgent[],
): InClusterSampler => {
  const getClock = createMachineClocks(cluster, fleet)

  const sources = agents.map(({ machine, classes, script }) => {
    const read: AgentReader = (results, clock, signal) =>
      superviseAgent({
        machine: fleet.machine(machine),
        script,
        onLine: (line) => results.line(line, clock),
        onEnd: (reason) => results.notes.push(reason),
        idleTimeoutMs,
        signal,
      })

    return { machine, classes, clock: getClock(machine), read }
  })

  return collectAgentResults(sources)
}
