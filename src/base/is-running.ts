import { discardError } from './trace.js'

/** Whether a process exists on this computer. Signal 0 only asks (kill(2)). */
export const isRunning = (pid: number): boolean => {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    discardError(error)
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
