import type { Prediction } from './drill-report.js'
import { formatMs } from './format.js'

/** A prediction for a table cell. */
export const formatPredictedOutage = (
  { worstMs, unknown, seriousMs = 0 }: Prediction,
  { unbounded = 'no bound', format = formatMs } = {},
): string => {
  if (unknown) return `unknown, limit ${formatMs(seriousMs)}`
  return worstMs === null ? unbounded : format(worstMs)
}

/** The longest outage that passes. Null if there is no limit. */
export const getOutageLimitMs = ({ worstMs, unknown, seriousMs }: Prediction): number | null =>
  unknown ? (seriousMs ?? null) : worstMs
