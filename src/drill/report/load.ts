import type { Load } from '../../model/event.js'
import { formatMs } from './format.js'

const limitReasons: Record<NonNullable<Load['limitedBy']>, string> = {
  processor: 'more would take CPU time that this computer does not have',
  cluster: 'the cluster answered more requests too slowly',
}

/** Describes the load: "120 requests per second, so outages are accurate to 20 ms". */
export const describeDrillLoad = ({ requestsPerSecond, resolutionMs, limitedBy }: Load): string => {
  const accuracy = `outages are accurate to ${formatMs(resolutionMs)}`
  const limit = limitedBy ? `; ${limitReasons[limitedBy]}` : ''
  return `${requestsPerSecond} requests per second, so ${accuracy}${limit}`
}
