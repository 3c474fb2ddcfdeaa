import { setMaxListeners } from 'node:events'
import type { MeasuredCluster } from '../measured-cluster.js'
import { isVoid, type Sample, type Series } from '../samples.js'
import { keepAgent } from './agent.js'
import { type MachineClock, machineClocks } from './clock.js'

const silentMs = 4000

/** A program on a machine that sends requests (guest/probes/requests.pl). */
export interface Agent {
  machine: string
  classes: readonly { key: string; probe: string; intervalMs: number }[]
  /** Shell text, created for each session. Undefined = not known yet. */
  script: () => string | undefined
}

/** Results of one agent. */
export class InCluster {
  readonly samples = new Map<string, Sample[]>()
  #stalls: { fromMs: number; toMs: number }[] = []
  notes: string[] = []

  constructor(private readonly interval: (key: string) => number) {}

  line(line: string, clock: MachineClock): void {
    const [word, ...rest] = line.split(' ')
    if (word === 'hello' || word === '.') {
      clock.heard(Number(rest[0]), word === 'hello')
    } else if (word === 'v') {
      this.#stalls.push({
        fromMs: clock.toOurs(Number(rest[0])),
        toMs: clock.toOurs(Number(rest[1])),
      })
    } else if (word === 's') {
      const [key = '', due, took, ...why] = rest
      const atMs = clock.toOurs(Number(due))
      const tookMs = Number(took)

      const stalled = this.#stalls.reduce(
        (sum, one) =>
          sum + Math.max(0, Math.min(one.toMs, atMs + tookMs) - Math.max(one.fromMs, atMs)),
        0,
      )

      const cause = why.join(' ')
      const list = this.samples.get(key) ?? []
      list.push({
        atMs,
        tookMs,
        ok: cause === '',
        ...(cause === '' ? {} : { why: cause }),
        ...(isVoid(stalled, tookMs, this.interval(key)) ? { void: true as const } : {}),
      })

      this.samples.set(key, list)
      if (this.#stalls.length > 200) this.#stalls = this.#stalls.slice(-100)
    } else if (!line.startsWith('+')) {
      this.notes = [...this.notes.slice(-4), line.slice(0, 200)]
    }
  }
}

export interface InClusterSampler {
  series(fromMs: number, toMs: number): Series[]
  forget(beforeMs: number): void
  /** Machines without any result, with the last output of their sessions. */
  silent(): { machine: string; says: string }[]
  stop(): void
}

/**
 * Keeps the agents running until `stop`. A machine that is directly affected by a fault reports
 * nothing, which does not count as a failure.
 */
export const runAgents = (
  { cluster, fleet }: Pick<MeasuredCluster, 'cluster' | 'fleet'>,
  desired: readonly Agent[],
): InClusterSampler => {
  const over = new AbortController()
  setMaxListeners(0, over.signal)

  const clockOf = machineClocks(cluster, fleet)
  const agents = desired.map((agent) => ({
    ...agent,
    clock: clockOf(agent.machine),
    results: new InCluster(
      (key) => agent.classes.find((kind) => kind.key === key)?.intervalMs ?? 0,
    ),
  }))

  for (const { machine, clock, results, script } of agents) {
    void keepAgent({
      machine: fleet.machine(machine),
      script,
      onLine: (line) => results.line(line, clock),
      onEnd: (reason) => results.notes.push(reason),
      silentMs,
      signal: over.signal,
    })
  }

  return {
    series: (fromMs, toMs) =>
      agents.flatMap(({ machine, results, clock, classes }) =>
        classes.map(({ key, probe, intervalMs }) => ({
          probe,
          server: machine,
          intervalMs,
          ownDelayMs: clock.uncertaintyMs,
          samples: (results.samples.get(key) ?? [])
            .filter((one) => one.atMs >= fromMs && one.atMs < toMs)
            .sort((a, b) => a.atMs - b.atMs),
        })),
      ),
    forget: (beforeMs) => {
      for (const { results } of agents) {
        for (const [key, samples] of results.samples) {
          results.samples.set(
            key,
            samples.filter((sample) => sample.atMs >= beforeMs),
          )
        }
      }
    },
    silent: () =>
      agents
        .filter(({ results }) => results.samples.size === 0)
        .map(({ machine, results }) => ({ machine, says: results.notes.at(-1) ?? '' })),
    stop: () => over.abort(),
  }
}
