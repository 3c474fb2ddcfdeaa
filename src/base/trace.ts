// Hooks for the debug trace, which records operations and ignored errors. Code ignores an error
// through `discardError` or `fallBackTo`, so that it still appears in the trace.

/** One operation in the trace. Only the first call of `end` or `fail` counts. */
export interface Span {
  end(outcome: string): void
  fail(error: unknown): void
}

export interface SpanOptions {
  /** The operation uses the terminal, so no reminders are printed while it runs. */
  interactive?: boolean
}

export interface Tracer {
  start(name: string, options?: SpanOptions): Span
  /** The stack of `callSite` shows the code that discards the error. */
  discard(error: unknown, callSite: Error, elapsedMs?: number): void
}

let tracer: Tracer | undefined

/** Turns tracing on or off for this process. While it is off, nothing here does any work. */
export const setTracer = (next: Tracer | undefined): void => {
  tracer = next
}

/**
 * Starts to trace an operation. Users publish traces, so `describe` must return only names of
 * scripts, methods and paths: never arguments, queries, bodies or output.
 */
export const startSpan = (describe: () => string, options?: SpanOptions): Span | undefined =>
  tracer?.start(describe(), options)

/** Traces a command until it exits, with its exit status if it has one. See `startSpan`. */
export const traceCommand = <T extends { exit: number } | undefined>(
  describe: () => string,
  run: () => Promise<T>,
): Promise<T> => {
  const span = startSpan(describe)
  if (!span) return run()

  return run().then(
    (result) => {
      span.end(result ? `exit ${result.exit}` : 'ok')
      return result
    },
    (error: unknown) => {
      span.fail(error)
      throw error
    },
  )
}

/** Traces an error that the caller neither throws nor reports. Its message is never traced. */
export const discardError = (error: unknown): undefined => {
  tracer?.discard(error, new Error())
}

/** Returns a handler for `.catch` that discards the error, traces it, and returns `value`. */
export const fallBackTo = <T>(value: T): ((error: unknown) => T) => {
  if (!tracer) return () => value

  // Capture the stack now: when the handler runs, the caller is no longer on it.
  const callSite = new Error()
  const startedMs = performance.now()

  return (error) => {
    tracer?.discard(error, callSite, performance.now() - startedMs)
    return value
  }
}
