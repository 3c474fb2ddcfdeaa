import { discardError } from './trace.js'

/** Whether a local process exists. Signal 0 is never delivered, only checked (kill(2)). */
export const isRunning = (pid: number): boolean => {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    discardError(error)
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
