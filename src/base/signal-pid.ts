import { discardError } from './trace.js'

/** A negative `pid` means a process group. */
export const signalPid = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(pid, signal)
  } catch (error) {
    // The process has just exited.
    discardError(error)
  }
}
