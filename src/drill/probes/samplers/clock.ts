import { monotonicMs } from '../../../base/clock.js'
import { fallBackTo } from '../../../base/trace.js'
import type { Fleet } from '../../../machine/fleet.js'
import type { Cluster } from '../../../model/cluster.js'

/**
 * Converts a machine's monotonic clock to that of this computer. Lab machines share this computer's
 * clock. For other machines, each line gives an upper limit of the difference, because it was
 * written before it was read. The smallest limit is used. Its error is at most the fastest transfer
 * time of a line; half of a round trip measured at the start is reported as the uncertainty.
 */
export class MachineClock {
  #offsetMs = Number.POSITIVE_INFINITY

  constructor(
    private readonly shared: boolean,
    public roundTripMs: number,
  ) {}

  /**
   * Call this for each line with the machine's time `theirsMs`. A machine that has rebooted has a
   * new clock.
   */
  heard(theirsMs: number, hello: boolean, nowMs = monotonicMs()): void {
    if (this.shared) return
    const bound = nowMs - theirsMs
    this.#offsetMs = hello ? bound : Math.min(this.#offsetMs, bound)
  }

  toOurs(theirsMs: number): number {
    return this.shared ? theirsMs : theirsMs + this.#offsetMs - this.roundTripMs / 2
  }

  get uncertaintyMs(): number {
    return this.shared ? 0 : this.roundTripMs / 2
  }
}

/** Round-trip time to a machine, limited by the first response of its SSH port. */
const roundTrip = async (fleet: Fleet, address: string, port: number): Promise<number> => {
  const startMs = monotonicMs()
  const socket = await fleet.dial(address, port, { timeoutMs: 2000 }).catch(fallBackTo(undefined))
  socket?.destroy()
  return monotonicMs() - startMs
}

/** The clock of each machine, by name. */
export const machineClocks = (
  cluster: Cluster,
  fleet: Fleet,
): ((machine: string) => MachineClock) => {
  const clocks = new Map(
    cluster.machines.map((machine) => [machine.name, new MachineClock(fleet.isLab, 0)]),
  )
  const clockOf = (name: string): MachineClock =>
    clocks.get(name) ?? new MachineClock(fleet.isLab, 0)

  if (!fleet.isLab) {
    for (const machine of cluster.machines) {
      void roundTrip(fleet, machine.address, machine.ssh?.port ?? 22).then((ms) => {
        clockOf(machine.name).roundTripMs = ms
      })
    }
  }

  return clockOf
}
