const minuteMs = 60_000
const dayMs = 24 * 60 * minuteMs

/** How long certificates are valid, and when they are renewed. */
export interface Lifetimes {
  caMs: number
  leafMs: number
  /** A change of the cluster renews certificates that expire within this time. */
  renewMs: number
  /**
   * Control planes renew theirs at this remaining time: later than an operator, so that they act
   * only if nobody runs quorate.
   */
  selfRenewMs: number
  /** Checks warn at this remaining time, because then the renewal has failed for several days. */
  warnMs: number
  /**
   * Checks warn this long before a CA expires, because its users need the next certificate before
   * that.
   */
  warnCAMs: number
  /** How often control planes check their certificates: once a day, or once a minute in tests. */
  checkEvery: 'day' | 'minute'
}

const yearMs = 365 * dayMs
/**
 * The shortest possible lifetime: enough for machines that check once a minute, one after another.
 * With so short a life, kubelets can reject API servers for some minutes, because these keep their
 * connections for up to 5 minutes after a renewal (client-go).
 */
const shortestMs = 4 * minuteMs

/**
 * Derives all durations from the certificate lifetime. `seconds` is QUORATE_CERTIFICATE_LIFE, which
 * only tests set: ten years then pass in 40 minutes. Throws RangeError if no certificate could be
 * renewed in time.
 */
export const deriveLifetimes = (seconds: string | undefined): Lifetimes => {
  const leafMs = seconds ? Number(seconds) * 1000 : yearMs
  if (!(leafMs >= shortestMs && leafMs <= yearMs)) {
    throw new RangeError(
      `QUORATE_CERTIFICATE_LIFE must be between ${shortestMs / 1000} and ${yearMs / 1000} seconds`,
    )
  }

  const scaleDays = (count: number, atLeastMs: number): number =>
    Math.max((count * leafMs) / 365, atLeastMs)

  return {
    caMs: Math.max(10 * leafMs, dayMs),
    leafMs,
    renewMs: scaleDays(30, 2.5 * minuteMs),
    selfRenewMs: scaleDays(20, 2.25 * minuteMs),
    warnMs: scaleDays(15, minuteMs / 2),
    warnCAMs: leafMs,
    checkEvery: leafMs < yearMs ? 'minute' : 'day',
  }
}

export const lifetimes = deriveLifetimes(process.env.QUORATE_CERTIFICATE_LIFE)
