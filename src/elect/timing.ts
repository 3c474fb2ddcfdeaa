// When `quorate elect` renews its lease, and when it stops the user's command (COMMAND) if the
// renewals fail.

import { problemError } from '../model/problem.js'

/**
 * Times within one lease, in milliseconds. All except `renewEveryMs` count from the START of the
 * last successful renewal.
 */
export interface ElectTiming {
  ttlMs: number
  /** Interval between the starts of renewals. */
  renewEveryMs: number
  /** The timeout of a renewal, after which the next endpoint is used. */
  attemptMs: number
  /** When COMMAND gets SIGTERM. */
  termMs: number
  /**
   * When COMMAND gets SIGKILL. The margin until `ttlMs` allows for clock drift and the time to
   * kill.
   */
  killMs: number
  /** Time between SIGTERM and SIGKILL. */
  graceMs: number
}

const minTtlMs = 1000
const maxTtlMs = 3_600_000

/**
 * Derives all times from the lease TTL. With 5,000 ms, it renews every 833 ms, and sends SIGTERM at
 * 3,250 ms and SIGKILL at 4,500 ms. Three renewals in a row may fail before SIGTERM. Throws
 * duration-invalid if the TTL or the grace period is out of range.
 */
export const calculateElectTiming = (ttlMs: number, graceMs?: number): ElectTiming => {
  if (ttlMs < minTtlMs || ttlMs > maxTtlMs || ttlMs % 1000 !== 0) {
    throw problemError('duration-invalid', {
      what: `a lease of ${ttlMs} ms`,
      rule: 'it is a whole number of seconds, from 1s to 1h',
    })
  }

  const marginMs = Math.min(ttlMs * 0.1, 5000)
  const killMs = ttlMs - marginMs
  const gracePeriodMs = graceMs ?? Math.min(ttlMs * 0.25, 10_000)
  const maxGraceMs = Math.floor(killMs - ttlMs * 0.5)
  if (gracePeriodMs < 0 || gracePeriodMs > maxGraceMs) {
    throw problemError('duration-invalid', {
      what: `a grace of ${gracePeriodMs} ms`,
      rule: `with a lease of ${ttlMs} ms it is ${maxGraceMs} ms at most`,
    })
  }

  return {
    ttlMs,
    renewEveryMs: ttlMs / 6,
    attemptMs: ttlMs / 5,
    termMs: killMs - gracePeriodMs,
    killMs,
    graceMs: gracePeriodMs,
  }
}

const msPerUnit: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 }

/**
 * '5s', '1500ms', '1m', '1h', or seconds without a unit, as milliseconds. Throws duration-invalid.
 */
export const parseDurationMs = (text: string, flag: string): number => {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h)?$/.exec(text.trim())
  if (!match) {
    throw problemError('duration-invalid', {
      what: `${flag} "${text}"`,
      rule: 'write a duration such as 500ms, 5s or 1m',
    })
  }

  return Number(match[1]) * (msPerUnit[match[2] ?? 's'] ?? 1000)
}

/**
 * `ms` plus or minus a quarter, so that machines which saw the same failure do not retry at the
 * same time.
 */
export const withRetryJitter = (ms: number, random: () => number = Math.random): number =>
  ms * (0.75 + random() * 0.5)
