import type { ChildProcess } from 'node:child_process'
import { errorMonitor } from 'node:events'
import { type SpanOptions, startSpan } from '../base/trace.js'

/** Traces a process that has just been spawned, until it exits. Does not handle its errors. */
export const traceChild = (child: ChildProcess, name: string, options?: SpanOptions): void => {
  const span = startSpan(() => name, options)
  if (!span) return

  const events: NodeJS.EventEmitter = child
  events.once(errorMonitor, span.fail)
  child.once('exit', (status, signal) => span.end(signal ?? `exit ${status}`))
}
