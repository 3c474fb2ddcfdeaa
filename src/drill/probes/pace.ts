import type { Load } from '../../model/event.js'
import type { Rates } from './clients/protocol.js'

/** What happened while the clients sent requests at one pace, without a fault. */
export interface Trial {
  failed: number
  /** 95th percentile of the response times. */
  slowMs: number
  /** Share of this computer's CPU time that quorate itself used, 0 to 1. */
  ownShare: number
  /** Share that all programs used. Absent if the cluster runs on other computers. */
  busyShare?: number
}

export interface Pace extends Pick<Load, 'limitedBy'> {
  /** Share of the full rates, up to 1. */
  pace: number
}

export const gentlestPace = 0.1
/** The rest of a quarter remains for the checks and faults of a drill. */
const mostOwnShare = 0.15
/** Programs that start again after a fault need the rest. */
const mostBusyShare = 0.65
/** An eighth of the time after which a request fails. */
const mostSlowMs = 250
/** A smaller step is within the noise of a short trial. */
const leastStep = 1.2

/**
 * Below these rates, a class would have too few samples for a verdict in a fault of some seconds.
 */
const leastRates: Rates = {
  newHz: 5,
  keptHz: 1,
  http2Hz: 1,
  directHz: 0.5,
  writeHz: 3,
  readHz: 2,
  watchHz: 20,
  workHz: 0.5,
}

/** One rate at a pace. It stays between `leastHz` and the full rate. */
export const rateAt = (fullHz: number, leastHz: number, pace: number): number =>
  Math.min(fullHz, Math.max(leastHz, fullHz * pace))

export const ratesAt = (full: Rates, pace: number): Rates => {
  const rates = { ...full }
  for (const key of Object.keys(full) as (keyof Rates)[]) {
    rates[key] = rateAt(full[key], leastRates[key], pace)
  }
  return rates
}

/**
 * Finds the pace that this computer and the cluster bear. Starts gently and at most doubles the
 * pace. A step assumes that all CPU time grows with the pace, which overestimates it, so no trial
 * takes more than its share. If requests fail or become slow, returns to the pace before.
 */
export const findPace = async (tryPace: (pace: number) => Promise<Trial>): Promise<Pace> => {
  let [borne, pace] = [gentlestPace, gentlestPace]
  for (;;) {
    const { failed, slowMs, ownShare, busyShare = 0 } = await tryPace(pace)
    if (failed > 0 || slowMs > mostSlowMs) return { pace: borne, limitedBy: 'cluster' }

    const room = Math.min(mostOwnShare / ownShare, mostBusyShare / busyShare)
    if (room < 1) return { pace: borne, limitedBy: 'processor' }
    if (pace === 1) return { pace }
    if (room < leastStep) return { pace, limitedBy: 'processor' }

    borne = pace
    pace = Math.min(1, pace * Math.min(2, room))
  }
}
