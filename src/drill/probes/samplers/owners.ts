// Records which machines have the virtual IP during a drill. A script (agent) on each machine
// reports address changes over an SSH session. Gaps in those reports are recorded as `unseen`,
// because they could hide a second holder.

import { monotonicMs } from '../../../base/clock.js'
import type { Fleet } from '../../../machine/fleet.js'
import { balancers, type Cluster } from '../../../model/cluster.js'
import type { Interval } from '../samples.js'
import { superviseAgent } from './agent.js'
import type { MachineClock } from './clock.js'
import { renderAddressWatchScript } from './owner-script.js'

/**
 * Interval of the reports from a machine with the address. If they stop, its holding period ends
 * this long after the last one.
 */
const heartbeatMs = 50
const idleTimeoutMs = 2500
/**
 * The kernel's address creation times are some tenths of a second behind its monotonic clock, so
 * this much is added to them. A gap may then appear longer, but one holder never appears as two.
 */
const timestampErrorMs = 500

interface HoldingPeriod {
  fromMs: number
  toMs: number
  /** False after the machine reported that the address is gone. */
  open: boolean
}

/** Tracks when one machine held one address, from the output of its agent (owner-script.ts). */
export class AddressOwnership {
  readonly held: HoldingPeriod[] = []
  /**
   * Periods in which the machine may have had the address although `held` does not say so: before
   * it reported the gain, and without a session.
   */
  readonly unseen: { fromMs: number; toMs: number }[] = []
  /** Time of the last report that said whether it has the address. */
  knownMs = 0
  /** Time of the last report of any kind. */
  lastReportMs = Number.NEGATIVE_INFINITY
  /** A session has started and has not reported yet whether the machine has the address. */
  #isNewSession = true

  /**
   * Handles one line of the agent's output: `hello` starts a session, `+` and `-` say that the
   * address is present or gone, and `.` is a heartbeat.
   */
  line(line: string, clock: MachineClock, nowMs = monotonicMs()): void {
    const [kind, timestamp = '', detail] = line.split(' ')
    const remoteMs = Number(timestamp)
    if (Number.isNaN(remoteMs)) return
    if (kind !== 'hello' && kind !== '+' && kind !== '-' && kind !== '.') return

    clock.observe(remoteMs, kind === 'hello', nowMs)
    const atMs = clock.toLocal(remoteMs)
    this.lastReportMs = atMs

    const lastPeriod = this.held.at(-1)
    if (kind === 'hello') this.#isNewSession = true
    else this.#recordUnseenPeriod(kind, atMs, clock.uncertaintyMs)

    if (kind === '+') {
      this.#recordAddressPresent(
        atMs,
        detail === undefined ? undefined : clock.toLocal(Number(detail)),
      )
    } else if (kind === '-' && lastPeriod?.open) {
      // First report of a new session: the address was lost when the previous session ended, mostly
      // because of a power loss, and not now.
      if (!this.#isNewSession) lastPeriod.toMs = atMs
      lastPeriod.open = false
    } else if (kind === '.' && detail === '1' && lastPeriod?.open) {
      lastPeriod.toMs = atMs
    }

    if (kind === '+' || kind === '-') this.#isNewSession = false
  }

  /**
   * Within a session the kernel queues every change, so a late report hides nothing but its exact
   * time.
   */
  #recordUnseenPeriod(kind: string, atMs: number, uncertaintyMs: number): void {
    if (kind === '+' || this.#isNewSession) {
      this.unseen.push({ fromMs: this.knownMs - uncertaintyMs, toMs: atMs })
    } else if (kind === '-' && uncertaintyMs > 0) {
      this.unseen.push({ fromMs: atMs, toMs: atMs + uncertaintyMs })
    }

    this.knownMs = atMs
  }

  intervals(label: string): Interval[] {
    return this.held.map(({ fromMs, toMs, open }) => ({
      fromMs,
      toMs: open ? toMs + heartbeatMs : toMs,
      label,
    }))
  }

  #recordAddressPresent(atMs: number, createdMs: number | undefined): void {
    const lastPeriod = this.held.at(-1)
    // The address was created before the gap in the reports, so it was never gone.
    if (lastPeriod?.open && createdMs !== undefined && createdMs <= lastPeriod.toMs + heartbeatMs) {
      lastPeriod.toMs = atMs
      return
    }

    if (lastPeriod) lastPeriod.open = false
    const sinceMs = createdMs === undefined ? atMs : Math.min(atMs, createdMs + timestampErrorMs)
    this.held.push({
      fromMs: Math.max(sinceMs, lastPeriod?.toMs ?? sinceMs),
      toMs: atMs,
      open: true,
    })
  }

  holds(nowMs = monotonicMs()): boolean {
    const lastPeriod = this.held.at(-1)
    return lastPeriod?.open === true && nowMs - lastPeriod.toMs < 1000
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
  listUnresponsive(): string[]
}

/**
 * Observes one address on all machines until the signal aborts. If a machine dies, its last report
 * is the end of its interval.
 */
export const sampleOwners = (
  cluster: Cluster,
  fleet: Fleet,
  address: string,
  getClock: (machine: string) => MachineClock,
  signal: AbortSignal,
): OwnerSampler => {
  const ownershipByMachine = new Map(
    cluster.machines.map((machine) => [machine.name, new AddressOwnership()]),
  )
  for (const [name, ownership] of ownershipByMachine) {
    const clock = getClock(name)
    // The report interval limits how exactly a takeover is timed, so standby balancers report
    // often.
    const isBalancer = balancers(cluster).some((balancer) => balancer.name === name)
    const idleMs = isBalancer ? heartbeatMs : undefined

    void superviseAgent({
      machine: fleet.machine(name),
      script: () => renderAddressWatchScript(address, idleMs),
      onLine: (line) => ownership.line(line, clock),
      idleTimeoutMs,
      signal,
    })
  }

  return {
    intervals: () =>
      [...ownershipByMachine]
        .flatMap(([label, ownership]) => ownership.intervals(label))
        .sort((a, b) => a.fromMs - b.fromMs),
    unseen: () =>
      [...ownershipByMachine].flatMap(([label, ownership]) => {
        const sinceLastReport = { fromMs: ownership.knownMs, toMs: monotonicMs() }
        return [...ownership.unseen, sinceLastReport].map((period) => ({ ...period, label }))
      }),
    holder: () => {
      const nowMs = monotonicMs()
      const holdersNewestFirst = [...ownershipByMachine]
        .filter(([, ownership]) => ownership.holds(nowMs))
        .map(([name, ownership]) => ({ name, sinceMs: ownership.held.at(-1)?.fromMs ?? 0 }))
        .sort((a, b) => b.sinceMs - a.sinceMs)

      return holdersNewestFirst[0]?.name
    },
    listUnresponsive: () =>
      [...ownershipByMachine]
        .filter(([, ownership]) => monotonicMs() - ownership.lastReportMs > 2000)
        .map(([name]) => name),
  }
}
