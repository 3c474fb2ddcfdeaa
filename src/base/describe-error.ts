export const connectionRefused = 'connection refused'

const timeoutPrefix = 'no answer within'

export const describeTimeout = (ms: number): string => `${timeoutPrefix} ${ms} ms`

/** Whether quorate, or a client in a pod or on a node, has reported a timeout. */
export const isTimeoutMessage = (text: string): boolean =>
  text.includes(timeoutPrefix) || /timeout|timed out/.test(text)

const networkErrorMessages: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, connectionRefused],
  [/ECONNRESET|EPIPE|socket disconnected before secure TLS/, 'connection reset'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no route to host'],
  [/ETIMEDOUT/, 'no answer from the host'],
]

const getRawMessage = (error: unknown): string => {
  if (!(error instanceof Error)) return String(error)
  if ('summary' in error && typeof error.summary === 'string') return error.summary
  return error.message || (error as NodeJS.ErrnoException).code || error.name
}

/**
 * Whether nothing listens on the port. Node's code survives only in the message of a wrapped error,
 * and the relay of a lab reports the failure in words.
 */
export const isConnectionRefused = (error: unknown): boolean =>
  /ECONNREFUSED|^connection refused$/.test(getRawMessage(error))

/**
 * Short text for any thrown value, for `reason` fields and for evidence. Errors with a technical
 * message have a `summary`.
 */
export const describeError = (error: unknown): string => {
  const text = getRawMessage(error)
  return networkErrorMessages.find(([pattern]) => pattern.test(text))?.[1] ?? text
}
