import { plural } from '../../drill/report/format.js'
import { isCurrent, type Seen } from '../../model/snapshot.js'
import type { Received } from './connection.js'

export type Clock = Pick<Received, 'nowMs' | 'lost'>

export const isStale = (part: Seen | undefined, { nowMs, lost }: Clock): boolean =>
  part !== undefined && (lost || !isCurrent(part, nowMs))

/** A duration in its largest unit: 12 s, 5 min, 3 h, 40 days. */
export const roughly = (ms: number): string => {
  const seconds = Math.max(0, Math.round(ms / 1000))
  if (seconds < 100) return `${seconds} s`
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`

  return seconds < 48 * 3600
    ? `${Math.round(seconds / 3600)} h`
    : plural(Math.round(seconds / 86_400), 'day')
}

export const timeOfDay = (ms: number): string => new Date(ms).toTimeString().slice(0, 8)

/**
 * Without the server, the clock stands still, so an age would be wrong. Seconds would make the
 * browser paint all the time.
 */
export const when = (ms: number, { nowMs, lost }: Clock): string =>
  lost && nowMs - ms < 86_400_000
    ? `at ${timeOfDay(ms)}`
    : nowMs - ms < 100_000
      ? `at ${timeOfDay(ms).slice(0, 5)}`
      : `${roughly(nowMs - ms)} ago`
