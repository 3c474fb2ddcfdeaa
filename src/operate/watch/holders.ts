import type { WatchedVirtualIp } from '../../model/snapshot.js'

/** A load balancer reports a change immediately, and repeats its state at these intervals. */
export const holderHeartbeatMs = { holding: 1000, idle: 2000 }
/** A load balancer counts as unresponsive if its report is this late. */
const gracePeriodMs = 2000

export const getReportTimeoutMs = (holds: boolean): number =>
  (holds ? holderHeartbeatMs.holding : holderHeartbeatMs.idle) + gracePeriodMs

/** Tracks which load balancers hold the virtual IP. Times are milliseconds since the epoch. */
export class HolderTracker {
  /**
   * `order` counts the reports of all balancers, because two of them can arrive in the same
   * millisecond.
   */
  readonly #reports = new Map<string, { holds: boolean; atMs: number; order: number }>()
  readonly #lost = new Set<string>()
  #reportCount = 0
  /** The load balancer that acquired the virtual IP most recently. */
  #newestHolder: { machine: string; order: number } | undefined
  #movedAtMs: number | undefined

  constructor(
    readonly address: string,
    readonly balancers: readonly string[],
  ) {}

  report(machine: string, holds: boolean, atMs: number): void {
    const order = ++this.#reportCount
    const wasHolder = !this.#lost.has(machine) && this.#reports.get(machine)?.holds

    if (holds && !wasHolder) {
      if (this.#newestHolder && this.#newestHolder.machine !== machine) this.#movedAtMs = atMs
      this.#newestHolder = { machine, order }
    }

    this.#lost.delete(machine)
    this.#reports.set(machine, { holds, atMs, order })
  }

  /** Records that a load balancer is unreachable, or that its session has closed. */
  lose(machine: string): void {
    this.#lost.add(machine)
  }

  /**
   * Returns the state of the virtual IP. Undefined until every load balancer has reported or is
   * lost, and at least one has reported.
   */
  at(nowMs: number): WatchedVirtualIp | undefined {
    const isAwaited = (name: string): boolean => !this.#reports.has(name) && !this.#lost.has(name)
    if (this.#reports.size === 0 || this.balancers.some(isAwaited)) return undefined

    const holders: string[] = []
    const unresponsive: string[] = []
    for (const name of this.balancers) {
      const report = this.#reports.get(name)
      if (
        !report ||
        this.#lost.has(name) ||
        nowMs - report.atMs >= getReportTimeoutMs(report.holds)
      ) {
        unresponsive.push(name)
        continue
      }

      // A dead holder does not report its loss. So after a failover, an earlier holder counts only
      // once it reports again.
      const isSuperseded = report.order < (this.#newestHolder?.order ?? 0)
      if (report.holds && !isSuperseded) holders.push(name)
    }

    const atMs = Math.max(...[...this.#reports.values()].map((report) => report.atMs))
    // Long enough for a consumer that gets a snapshot every few seconds.
    const staleAtMs = unresponsive.length === this.balancers.length ? atMs : atMs + 15_000
    const lastMove = this.#movedAtMs === undefined ? {} : { movedAtMs: this.#movedAtMs }

    return { address: this.address, holders, silent: unresponsive, atMs, staleAtMs, ...lastMove }
  }
}
