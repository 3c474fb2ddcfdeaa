import { monotonicMs } from '../../../base/clock.js'
import type { Fleet } from '../../../machine/fleet.js'
import { balancers, type Cluster } from '../../../model/cluster.js'
import type { Interval } from '../samples.js'
import { keepAgent } from './agent.js'
import type { MachineClock } from './clock.js'
import { ownerScript } from './owner-script.js'

/**
 * Interval of the reports from a machine with the address. After a longer pause, the machine counts
 * as gone.
 */
const beatMs = 50
const silentMs = 2500
/**
 * The kernel's creation times start some tenths of a second before its monotonic clock. With this
 * correction, a gap may appear longer by that amount, but a single holder never appears as two.
 */
const stampErrorMs = 500

interface Held {
  fromMs: number
  toMs: number
  /** False after the machine reported that the address is gone. */
  open: boolean
}

/** Reports of one machine about one address. */
export class Ownership {
  readonly held: Held[] = []
  /**
   * Periods in which it may have had the address although `held` does not say so: before it
   * reported the gain, and without a session.
   */
  readonly unseen: { fromMs: number; toMs: number }[] = []
  /** Time of the last report that said whether it has the address. */
  knownMs = 0
  /** Time of the last report of any kind. */
  heardMs = Number.NEGATIVE_INFINITY
  /** A session has started and has not reported yet whether the machine has the address. */
  #fresh = true

  line(line: string, clock: MachineClock, nowMs = monotonicMs()): void {
    const [word, at = '', more] = line.split(' ')
    const theirsMs = Number(at)
    if (Number.isNaN(theirsMs)) return

    if (word === 'hello' || word === '+' || word === '-' || word === '.') {
      clock.heard(theirsMs, word === 'hello', nowMs)
    } else {
      return
    }

    const atMs = clock.toOurs(theirsMs)
    this.heardMs = atMs

    const last = this.held.at(-1)
    if (word === 'hello') this.#fresh = true
    else this.#known(word, atMs, clock.uncertaintyMs)

    if (word === '+') {
      this.#here(atMs, more === undefined ? undefined : clock.toOurs(Number(more)))
    } else if (word === '-' && last?.open) {
      // First report of a new session: the address was lost when the previous session ended, mostly
      // because of a power loss, and not now.
      if (!this.#fresh) last.toMs = atMs
      last.open = false
    } else if (word === '.' && more === '1' && last?.open) {
      last.toMs = atMs
    }

    if (word === '+' || word === '-') this.#fresh = false
  }

  /**
   * Within a session the kernel queues every change, so a late report hides nothing but its exact
   * time.
   */
  #known(word: string, atMs: number, uncertaintyMs: number): void {
    if (word === '+' || this.#fresh) {
      this.unseen.push({ fromMs: this.knownMs - uncertaintyMs, toMs: atMs })
    } else if (word === '-' && uncertaintyMs > 0) {
      this.unseen.push({ fromMs: atMs, toMs: atMs + uncertaintyMs })
    }

    this.knownMs = atMs
  }

  intervals(label: string): Interval[] {
    return this.held.map(({ fromMs, toMs, open }) => ({
      fromMs,
      toMs: open ? toMs + beatMs : toMs,
      label,
    }))
  }

  #here(atMs: number, stampMs: number | undefined): void {
    const last = this.held.at(-1)
    // The address was created before the gap in the reports, so it was never gone.
    if (last?.open && stampMs !== undefined && stampMs <= last.toMs + beatMs) {
      last.toMs = atMs
      return
    }

    if (last) last.open = false
    const sinceMs = stampMs === undefined ? atMs : Math.min(atMs, stampMs + stampErrorMs)
    this.held.push({ fromMs: Math.max(sinceMs, last?.toMs ?? sinceMs), toMs: atMs, open: true })
  }

  holds(nowMs = monotonicMs()): boolean {
    const last = this.held.at(-1)
    return last?.open === true && nowMs - last.toMs < 1000
  }
}

export interface OwnerSampler {
  /** The holders of the address over time; label = machine. */
  intervals(): Interval[]
  /**
   * The periods in which a machine may have had the address unnoticed, including that since its
   * last report.
   */
  unseen(): Interval[]
  holder(): string | undefined
  /** Machines without a report in the last two seconds. */
  silent(): string[]
}

/**
 * Observes one address on all machines until the signal aborts. If a machine dies, its last report
 * is the end of its interval.
 */
export const sampleOwners = (
  cluster: Cluster,
  fleet: Fleet,
  address: string,
  clockOf: (machine: string) => MachineClock,
  signal: AbortSignal,
): OwnerSampler => {
  const owners = new Map(cluster.machines.map((machine) => [machine.name, new Ownership()]))
  for (const [name, own] of owners) {
    const clock = clockOf(name)
    // The time between two reports limits how exactly the gain of the address is known.
    const idleMs = balancers(cluster).some((balancer) => balancer.name === name)
      ? beatMs
      : undefined

    void keepAgent({
      machine: fleet.machine(name),
      script: () => ownerScript(address, idleMs),
      onLine: (line) => own.line(line, clock),
      silentMs,
      signal,
    })
  }

  return {
    intervals: () =>
      [...owners]
        .flatMap(([label, own]) => own.intervals(label))
        .sort((a, b) => a.fromMs - b.fromMs),
    unseen: () =>
      [...owners].flatMap(([label, own]) =>
        [...own.unseen, { fromMs: own.knownMs, toMs: monotonicMs() }].map((one) => ({
          ...one,
          label,
        })),
      ),
    holder: () => {
      const nowMs = monotonicMs()
      return [...owners]
        .filter(([, own]) => own.holds(nowMs))
        .sort(([, a], [, b]) => (b.held.at(-1)?.fromMs ?? 0) - (a.held.at(-1)?.fromMs ?? 0))[0]?.[0]
    },
    silent: () =>
      [...owners].filter(([, own]) => monotonicMs() - own.heardMs > 2000).map(([name]) => name),
  }
}
