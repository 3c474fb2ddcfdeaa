// Keeps one fault from inheriting the back-off that an earlier one has caused in a leader.
//
// A controller manager or scheduler uses the API server on its own machine. If that returns in
// time, the leader keeps its lease, but its watches reconnect with a delay that doubles with every
// attempt, up to a minute. A second interruption continues with the delay that the first one has
// reached, so the drill would measure two faults and blame one.

import { monotonicMs } from '../base/clock.js'
import type { Measurement } from './probes/measurement.js'
import type { Interval, ProbeClass } from './probes/samples.js'
import { waitWhile } from './wait-while.js'

/** The delay starts again after this time (client-go, reflector.go: defaultBackoffReset). */
const backOffResetMs = 120_000

const probesByLeader: Readonly<Record<string, ProbeClass>> = {
  'controller-manager': 'controller-manager at work',
  scheduler: 'scheduler at work',
}

interface BackOff {
  /** The start of the fault. A process that became the leader later was not interrupted by it. */
  faultMs: number
  resetMs: number
}

export class LeaderBackOffs {
  readonly #backOffs = new Map<string, BackOff>()

  constructor(private readonly measurement: Pick<Measurement, 'series' | 'intervals'>) {}

  /** Remembers the leaders that did no work during the fault that started at `faultMs`. */
  noteFault(faultMs: number): void {
    const allSeries = this.measurement.series(faultMs, monotonicMs())

    for (const [leader, probe] of Object.entries(probesByLeader)) {
      const samples = allSeries.find((series) => series.probe === probe)?.samples ?? []
      const lastFailure = samples.findLast((sample) => !sample.ok && !sample.void)
      if (!lastFailure) continue

      this.#backOffs.set(leader, { faultMs, resetMs: lastFailure.atMs + backOffResetMs })
    }
  }

  /** Waits until no leader on these machines has a back-off. Returns whether one had. */
  async waitForReset(machines: readonly string[], signal: AbortSignal): Promise<boolean> {
    let hasWaited = false

    for (const [leader, { faultMs, resetMs }] of this.#backOffs) {
      const tenure = this.#findTenure(leader)
      if (!tenure || tenure.fromMs > faultMs || !machines.includes(tenure.label)) continue
      if (resetMs <= monotonicMs()) continue

      const waitsFor = `kube-${leader} on ${tenure.label} to reset its back-off from an earlier fault`
      await waitWhile(waitsFor, () => true, resetMs, signal)
      hasWaited = true
    }

    return hasWaited
  }

  #findTenure(leader: string): Interval | undefined {
    const { leaders } = this.measurement.intervals()
    return leaders.find(({ name }) => name === leader)?.intervals.at(-1)
  }
}
