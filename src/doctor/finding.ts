// What doctor reports. A rule yields a `Mistake`, which becomes a `Finding` once it has its rule id
// and severity.

import type { OutageSpan } from '../model/outage-span.js'

/** Lines count from 1. */
export interface Position {
  file: string
  line: number
}

/** What one failure does to the API. */
export interface Outage {
  /** The `quorate drill` fault that demonstrates it, such as `proxy-freeze`. */
  fault: string
  span: OutageSpan | 'until repaired'
}

/** Damage that occurs even if nothing fails. */
export type Harm = 'cannot-start' | 'cuts-normal-use' | 'exposes-data'

/**
 * What a rule reports. Its texts may quote files: passwords are removed and control characters
 * escaped afterwards.
 */
export interface Mistake {
  host?: string | undefined
  at?: Position | undefined
  /** What is wrong, in one sentence with a full stop. */
  message: string
  /** What users experience: "If lb-1 hangs, the API is down until somebody logs in." */
  consequence: string
  harm?: Harm | undefined
  /** Only API outages that a single failure causes, because they decide the severity. */
  outages?: readonly Outage[] | undefined
  /** Overrides the severity derived from `harm` and `outages`. */
  severity?: Severity | undefined
  /** A sentence on why this may be a false positive. Downgrades the finding to a warning. */
  doubt?: string | undefined
  /** The corrected lines, or commands. Advice in words is a comment: `# ...`. */
  correction: readonly string[]
}

export type Severity = 'error' | 'warning'

export interface Finding extends Mistake {
  rule: string
  severity: Severity
  /** The text of the line `at`. */
  source?: string | undefined
}

/** An outage that can last this long is an error. */
export const seriousOutageMs = 15_000

/**
 * The longest outage that a mistake can cause: Infinity if only a repair ends it, 0 if there is
 * none.
 */
export const getLongestOutageMs = ({ outages = [] }: Mistake): number =>
  Math.max(
    0,
    ...outages.map(({ span }) =>
      span === 'until repaired' ? Number.POSITIVE_INFINITY : span.highMs,
    ),
  )

/**
 * A mistake is an error if a component cannot start, normal use is cut off, data is exposed to the
 * network, or a single failure stops the API for 15 s or more.
 */
export const getSeverity = (mistake: Mistake): Severity => {
  if (mistake.doubt) return 'warning'
  if (mistake.severity) return mistake.severity

  const isSerious = mistake.harm !== undefined || getLongestOutageMs(mistake) >= seriousOutageMs
  return isSerious ? 'error' : 'warning'
}

const toRoundedSeconds = (ms: number): number =>
  ms < 10_000 ? Math.round(ms / 100) / 10 : Math.round(ms / 1000)

/** For the text of a consequence: "20 to 30 s", "up to 5 s", "15 s". */
export const formatOutageSpan = ({ lowMs, highMs }: OutageSpan): string => {
  const low = toRoundedSeconds(lowMs)
  const high = toRoundedSeconds(highMs)
  if (low === high) return `${high} s`
  return low === 0 ? `up to ${high} s` : `${low} to ${high} s`
}
