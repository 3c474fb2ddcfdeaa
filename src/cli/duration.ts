/** Formats milliseconds: 40 ms, 3.1 s, 42 s, 4 min 10 s, 2 h 5 min. */
export const formatElapsed = (ms: number): string => {
  if (ms < 1) return '0 ms'
  if (Math.round(ms) < 1000) return `${Math.round(ms)} ms`

  const tenths = Math.round(ms / 100) / 10
  if (tenths < 20) return `${tenths.toFixed(1)} s`

  const seconds = Math.round(ms / 1000)
  if (seconds < 60) return `${seconds} s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`

  return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`
}

/** Formats a range: 1.1 to 1.6 s, 450 ms to 1.1 s, 48 s to 1 min 2 s. */
export const formatElapsedRange = (lowMs: number, highMs: number): string => {
  const low = formatElapsed(lowMs)
  const high = formatElapsed(highMs)

  // Omit the first unit if both ends have the same one.
  const [, number, unit] = /^(\S+) (\S+)$/.exec(low) ?? []
  return `${unit === high.split(' ')[1] ? number : low} to ${high}`
}

/** Formats an age like kubectl's AGE column: 12s, 5m, 3h, 2d. */
export const formatAge = (ms: number): string => {
  const seconds = Math.max(0, Math.floor(ms / 1000))
  if (seconds < 120) return `${seconds}s`
  if (seconds < 7200) return `${Math.floor(seconds / 60)}m`
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)}h`

  return `${Math.floor(seconds / 86_400)}d`
}
