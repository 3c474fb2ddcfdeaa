/** Formats milliseconds with a suitable precision: 0, 48 ms, 0.41 s, 12.3 s, 4 min 10 s. */
export const formatMs = (ms: number): string => {
  if (ms < 0.5) return '0'
  if (ms < 99.5) return `${Math.round(ms)} ms`
  if (ms < 9995) return `${(ms / 1000).toFixed(2)} s`
  if (ms < 59_950) return `${(ms / 1000).toFixed(1)} s`

  const seconds = Math.round(ms / 1000)
  if (seconds < 3600) {
    return seconds % 60 === 0
      ? `${seconds / 60} min`
      : `${Math.floor(seconds / 60)} min ${seconds % 60} s`
  }

  return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`
}

/** Formats the length of an outage, or "none" if it rounds to zero. */
export const formatOutageMs = (ms: number): string => (ms < 0.5 ? 'none' : formatMs(ms))

/** Rounds and adds thousands separators: 48,210. */
export const formatInteger = (value: number): string =>
  String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ',')

export const plural = (value: number, singular: string, pluralForm = `${singular}s`): string =>
  `${formatInteger(value)} ${value === 1 ? singular : pluralForm}`

export const formatMemorySize = (value: number): string =>
  value >= 2 ** 30 ? `${(value / 2 ** 30).toFixed(1)} GiB` : `${Math.round(value / 2 ** 20)} MiB`

/** Formats an RFC 3339 timestamp as "2026-11-21 04:10 UTC". Returns invalid input unchanged. */
export const formatUtcMinute = (timestamp: string): string =>
  Number.isNaN(Date.parse(timestamp))
    ? timestamp
    : `${new Date(timestamp).toISOString().slice(0, 16).replace('T', ' ')} UTC`

/** The middle value, or the mean of the two middle values. NaN without values. */
export const median = (values: readonly number[]): number => {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1
    ? (sorted[middle] ?? Number.NaN)
    : ((sorted[middle - 1] ?? Number.NaN) + (sorted[middle] ?? Number.NaN)) / 2
}

/** Formats a title for use within a sentence: Power loss -> power loss, but API and DNS stay. */
export const toMidSentence = (title: string): string =>
  /^[A-Z][a-z ]/.test(title) ? `${title.charAt(0).toLowerCase()}${title.slice(1)}` : title
