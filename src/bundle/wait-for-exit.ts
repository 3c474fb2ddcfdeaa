import type { ChildProcess } from 'node:child_process'
import { discardError } from '../base/trace.js'

/** Resolves when a process has exited, or could not start. Call it right after `spawn`. */
export const waitForExit = (child: ChildProcess): Promise<void> =>
  new Promise((done) => {
    child.once('exit', () => done())
    child.once('error', (error: unknown) => {
      discardError(error)
      done()
    })
  })
