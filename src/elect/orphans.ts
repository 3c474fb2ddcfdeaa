// If `quorate elect` is killed together with its watchdog process (the guard), processes of the
// user's command (COMMAND) may run on without the lock. The next run finds them by their
// environment and kills them.

import { signalPid } from '../base/signal-pid.js'
import { isDeadProcess, listAllPids, readProcEnviron, readProcStat } from './processes.js'

const guardVariable = 'QUORATE_GUARD='

/** Builds the `NAME=value` environment entry that ties COMMAND's processes to this guard. */
export const buildGuardMarker = (): string =>
  `${guardVariable}${process.pid}:${readProcStat(process.pid)?.startTime ?? ''}`

/**
 * Finds local processes that were started under this lock and whose guard no longer exists.
 */
export const findOrphanPids = (lockName: string): number[] =>
  listAllPids().filter((pid) => {
    if (pid === process.pid || isDeadProcess(readProcStat(pid))) return false

    const environment = readProcEnviron(pid)
    const guard = environment
      .find((variable) => variable.startsWith(guardVariable))
      ?.slice(guardVariable.length)
    if (!guard || !environment.includes(`QUORATE_LOCK=${lockName}`)) return false

    const [guardPid, startTime] = guard.split(':')
    const stat = readProcStat(Number(guardPid))
    return isDeadProcess(stat) || stat?.startTime !== startTime
  })

/**
 * Kills the processes that an earlier elector on this machine left running. Returns their pids.
 */
export const killOrphans = (lockName: string): number[] => {
  const orphans = findOrphanPids(lockName)
  for (const pid of orphans) signalPid(pid, 'SIGKILL')
  return orphans
}
