// Calibrates the drill's load, so that measuring does not itself cause outages. The pace is the
// fraction of the full request rates, from 0.1 to 1.

import type { Load } from '../../model/event.js'
import type { Rates } from './clients/protocol.js'

/** What happened while the clients sent requests at one pace, without a fault. */
export interface PaceMeasurement {
  failed: number
  /** 95th percentile of the response times. */
  slowMs: number
  /** Share of this computer's CPU time that quorate itself used, 0 to 1. */
  ownShare: number
  /** Share that all processes used. Absent if the cluster runs on other computers. */
  busyShare?: number
}

export interface Pace extends Pick<Load, 'limitedBy'> {
  /** Share of the full rates, up to 1. */
  pace: number
}

export const minPace = 0.1
/** quorate should use at most 25% of the CPU time. This leaves 10% for checks and faults. */
const maxOwnCpuShare = 0.15
/** Leaves CPU time for the components that restart after a fault. */
const maxTotalCpuShare = 0.65
/** An eighth of the time after which a request fails. */
const maxLatencyMs = 250
/** A smaller step is within the noise of a short measurement. */
const minStepFactor = 1.2

/**
 * Below these rates, a class would have too few samples for a verdict in a fault of some seconds.
 */
const minRates: Rates = {
  newHz: 5,
  keptHz: 1,
  http2Hz: 1,
  directHz: 0.5,
  writeHz: 3,
  readHz: 2,
  watchHz: 20,
  workHz: 0.5,
}

/** Scales a rate by the pace. The result stays between `minHz` and the full rate. */
export const scaleRate = (fullHz: number, minHz: number, pace: number): number =>
  Math.min(fullHz, Math.max(minHz, fullHz * pace))

export const scaleRates = (fullRates: Rates, pace: number): Rates => {
  const rates = { ...fullRates }
  for (const key of Object.keys(fullRates) as (keyof Rates)[]) {
    rates[key] = scaleRate(fullRates[key], minRates[key], pace)
  }
  return rates
}

/**
 * Finds the pace that this computer and the cluster can sustain. Starts at `firstPace` and at most
 * doubles the pace in each step. A step assumes that all CPU time grows with the pace, which
 * overestimates it, so no later attempt exceeds the CPU limits. If requests fail or become slow,
 * returns the previous pace, or the minimum.
 */
export const findPace = async (
  tryPace: (pace: number) => Promise<PaceMeasurement>,
  firstPace: number = minPace,
): Promise<Pace> => {
  let sustainedPace = minPace
  let pace = firstPace

  for (;;) {
    const { failed, slowMs, ownShare, busyShare = 0 } = await tryPace(pace)
    if (failed > 0 || slowMs > maxLatencyMs) return { pace: sustainedPace, limitedBy: 'cluster' }

    const headroom = Math.min(maxOwnCpuShare / ownShare, maxTotalCpuShare / busyShare)
    if (headroom < 1) return { pace: sustainedPace, limitedBy: 'processor' }
    if (pace === 1) return { pace }
    if (headroom < minStepFactor) return { pace, limitedBy: 'processor' }

    sustainedPace = pace
    pace = Math.min(1, pace * Math.min(2, headroom))
  }
}
