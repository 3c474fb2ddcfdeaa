import { join } from 'node:path'
import { describeError } from '../../base/describe-error.js'
import { setTracer } from '../../base/trace.js'
import { getStateRoot } from '../../operate/state/state.js'
import { packageVersion } from '../../package.js'
import type { Sink } from '../context.js'
import { type LogFile, openLogFile } from './log-file.js'
import { createTracer } from './tracer.js'

/** Node's default of 10 frames ends before the caller of a request. */
const stackFrames = 30

/** Writes to stderr, and to debug.log if possible: a full disk must not stop a change midway. */
const openOutput = (
  err: Sink,
  shouldSave: boolean,
): { print(text: string): void; close(): void } => {
  let file: LogFile | undefined
  let hasFailed = false
  let isClosed = false

  const warnOnFailure = (useFile: () => void): void => {
    try {
      useFile()
    } catch (error) {
      hasFailed = true
      err.write(`warning: cannot write debug.log: ${describeError(error)}\n`)
    }
  }

  warnOnFailure(() => {
    if (shouldSave) file = openLogFile(join(getStateRoot(), 'debug.log'))
  })

  return {
    print: (text) => {
      if (isClosed) return

      const line = `debug ${new Date().toISOString()} ${text}\n`
      if (!hasFailed) warnOnFailure(() => file?.append(line))
      err.write(line)
    },
    close: () => {
      isClosed = true
      warnOnFailure(() => file?.close())
    },
  }
}

/** Runs a command with `--debug`. `command` is its name, without arguments and flags. */
export const runTraced = async (
  command: string,
  err: Sink,
  run: () => Promise<number>,
): Promise<number> => {
  // `quorate report` archives the previous command's debug.log, so it must not overwrite it.
  const output = openOutput(err, command !== 'report')
  const tracer = createTracer(output.print)
  const environment = `${packageVersion}, Node ${process.version}, ${process.platform}/${process.arch}`
  const span = tracer.start(`quorate ${command} (${environment})`, { interactive: true })

  const previousFrames = Error.stackTraceLimit
  Error.stackTraceLimit = stackFrames
  setTracer(tracer)

  try {
    const status = await run()
    span.end(`exit ${status}`)
    return status
  } catch (error) {
    span.fail(error)
    throw error
  } finally {
    setTracer(undefined)
    Error.stackTraceLimit = previousFrames
    output.close()
  }
}
