import type { WatchedVirtualIp } from '../../model/snapshot.js'

/** A balancer reports a change at once, and its state this often. */
export const beatMs = { holding: 1000, idle: 2000 }
/** A balancer is silent if its report is this late. */
const lateMs = 2000

export const silentAfterMs = (holds: boolean): number =>
  (holds ? beatMs.holding : beatMs.idle) + lateMs

/** What the balancers report about the virtual IP. Times are milliseconds since the epoch. */
export class Holders {
  /**
   * `order` counts the reports of all balancers, because two of them can arrive in the same
   * millisecond.
   */
  readonly #reports = new Map<string, { holds: boolean; atMs: number; order: number }>()
  readonly #lost = new Set<string>()
  #count = 0
  #gain: { machine: string; order: number } | undefined
  #movedAtMs: number | undefined

  constructor(
    readonly address: string,
    readonly balancers: readonly string[],
  ) {}

  report(machine: string, holds: boolean, atMs: number): void {
    const order = ++this.#count
    if (holds && (this.#lost.has(machine) || !this.#reports.get(machine)?.holds)) {
      if (this.#gain && this.#gain.machine !== machine) this.#movedAtMs = atMs
      this.#gain = { machine, order }
    }

    this.#lost.delete(machine)
    this.#reports.set(machine, { holds, atMs, order })
  }

  /** The balancer cannot be asked, or its session has ended. */
  lose(machine: string): void {
    this.#lost.add(machine)
  }

  /** Undefined until each balancer has reported or is lost, and one has reported. */
  at(nowMs: number): WatchedVirtualIp | undefined {
    const isAwaited = (name: string): boolean => !this.#reports.has(name) && !this.#lost.has(name)
    if (this.#reports.size === 0 || this.balancers.some(isAwaited)) return undefined

    const [holders, silent]: [string[], string[]] = [[], []]
    for (const name of this.balancers) {
      const last = this.#reports.get(name)
      if (!last || this.#lost.has(name) || nowMs - last.atMs >= silentAfterMs(last.holds)) {
        silent.push(name)
      }
      // A dead holder does not report its loss. So after a takeover, an earlier holder counts only
      // when it reports again.
      else if (last.holds && last.order >= (this.#gain?.order ?? 0)) {
        holders.push(name)
      }
    }

    const atMs = Math.max(...[...this.#reports.values()].map((one) => one.atMs))
    // Long enough for a consumer that gets a snapshot every few seconds.
    const staleAtMs = silent.length === this.balancers.length ? atMs : atMs + 15_000
    const moved = this.#movedAtMs === undefined ? {} : { movedAtMs: this.#movedAtMs }
    return { address: this.address, holders, silent, atMs, staleAtMs, ...moved }
  }
}
