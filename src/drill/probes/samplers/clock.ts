import { monotonicMs } from '../../../base/clock.js'
import { fallBackTo } from '../../../base/trace.js'
import type { Fleet } from '../../../machine/fleet.js'
import type { Cluster } from '../../../model/cluster.js'
import { withLogins } from '../../../model/condition.js'

/**
 * Converts a machine's monotonic clock to that of this computer. Lab machines share this computer's
 * clock. For other machines, each timestamped line of a sampler's output gives an upper limit of
 * the offset, because it was written before it was read. The smallest limit is used. Its error is
 * at most the fastest transfer time of a line; half of a round trip measured at the start is
 * reported as the uncertainty.
 */
export class MachineClock {
  #offsetMs = Number.POSITIVE_INFINITY

  constructor(
    private readonly isShared: boolean,
    public roundTripMs: number,
  ) {}

  /**
   * Call this for each line with the machine's time `remoteMs`. A machine that has rebooted has a
   * new clock, so a new session discards the previous offset.
   */
  observe(remoteMs: number, isNewSession: boolean, nowMs = monotonicMs()): void {
    if (this.isShared) return

    const maxOffsetMs = nowMs - remoteMs
    this.#offsetMs = isNewSession ? maxOffsetMs : Math.min(this.#offsetMs, maxOffsetMs)
  }

  toLocal(remoteMs: number): number {
    return this.isShared ? remoteMs : remoteMs + this.#offsetMs - this.roundTripMs / 2
  }

  get uncertaintyMs(): number {
    return this.isShared ? 0 : this.roundTripMs / 2
  }
}

/** Estimates the round-trip time to a machine by connecting to its SSH port. */
const measureRoundTrip = async (fleet: Fleet, address: string, port: number): Promise<number> => {
  const startMs = monotonicMs()
  const socket = await fleet.dial(address, port, { timeoutMs: 2000 }).catch(fallBackTo(undefined))
  socket?.destroy()
  return monotonicMs() - startMs
}

/** Creates a clock for each machine. Returns a function that looks it up by machine name. */
export const createMachineClocks = (
  cluster: Cluster,
  fleet: Fleet,
): ((machine: string) => MachineClock) => {
  const clocks = new Map(
    cluster.machines.map((machine) => [machine.name, new MachineClock(fleet.isLab, 0)]),
  )
  const getClock = (name: string): MachineClock =>
    clocks.get(name) ?? new MachineClock(fleet.isLab, 0)

  if (!fleet.isLab) {
    for (const machine of withLogins(cluster).machines) {
      void measureRoundTrip(fleet, machine.address, machine.ssh?.port ?? 22).then((ms) => {
        getClock(machine.name).roundTripMs = ms
      })
    }
  }

  return getClock
}
