/** Formats a duration as `1500ms` or `20s`, which Go, haproxy and systemd all accept. */
export const toDurationString = (ms: number): string =>
  ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`

/** Whole seconds, rounded up, at least one, for settings without a smaller unit. */
export const toWholeSeconds = (ms: number): number => Math.max(1, Math.ceil(ms / 1000))
