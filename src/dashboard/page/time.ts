import { plural } from '../../drill/report/format.js'
import { type Freshness, isCurrent } from '../../model/snapshot.js'
import type { ConnectionState } from './connection.js'

/** The server's time in its last message, and whether the connection to it is lost. */
export type Clock = Pick<ConnectionState, 'nowMs' | 'lost'>

export const isStale = (part: Freshness | undefined, { nowMs, lost }: Clock): boolean =>
  part !== undefined && (lost || !isCurrent(part, nowMs))

/** A duration in its largest unit: 12 s, 5 min, 3 h, 40 days. */
export const formatRoughDuration = (ms: number): string => {
  const seconds = Math.max(0, Math.round(ms / 1000))
  if (seconds < 100) return `${seconds} s`
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)} h`

  return plural(Math.round(seconds / 86_400), 'day')
}

export const formatTimeOfDay = (ms: number): string => new Date(ms).toTimeString().slice(0, 8)

/**
 * Formats a past time as an age or a time of day. While disconnected the clock stands still, so an
 * age would be wrong. Recent times are not shown in seconds, which would cause constant repaints.
 */
export const formatPastTime = (ms: number, { nowMs, lost }: Clock): string => {
  const ageMs = nowMs - ms
  if (lost && ageMs < 86_400_000) return `at ${formatTimeOfDay(ms)}`
  if (ageMs < 100_000) return `at ${formatTimeOfDay(ms).slice(0, 5)}`

  return `${formatRoughDuration(ageMs)} ago`
}
