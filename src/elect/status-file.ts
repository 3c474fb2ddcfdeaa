import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { problemError } from '../model/problem.js'

/**
 * The state of `quorate elect`, for the user's command (COMMAND) and for monitoring. The wall-clock
 * times are for people; scripts should compare `leaseEndsBootMs`.
 */
export interface ElectStatus {
  lock: string
  identity: string
  role: 'standby' | 'active'
  /** Identity of the last known holder. Absent if there is none, or it is unknown. */
  holder?: string
  /** Token of the current term, of this process or of another holder. */
  token?: string
  /** Wall-clock time at which this process's lease expires unless it is renewed. */
  leaseEnds?: string
  /**
   * The same time on CLOCK_BOOTTIME, in milliseconds: compare with the first field of /proc/uptime
   * times 1000.
   */
  leaseEndsBootMs?: number
  /** Process id of COMMAND. */
  pid?: number
  updated: string
}

/**
 * Writes the status atomically, so that a reader always gets a complete file. Throws
 * status-file-not-written.
 */
export const writeStatus = (path: string, status: ElectStatus): void => {
  const temporaryPath = `${path}.${process.pid}.tmp`
  try {
    writeFileSync(temporaryPath, `${JSON.stringify(status)}\n`, { mode: 0o644 })
    renameSync(temporaryPath, path)
  } catch (cause) {
    rmSync(temporaryPath, { force: true })
    throw problemError(
      'status-file-not-written',
      { path, reason: (cause as Error).message },
      { cause },
    )
  }
}
