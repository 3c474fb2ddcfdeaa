import { allPids, environmentOf, isOver, send, statOf } from './processes.js'

const guardVariable = 'QUORATE_GUARD='

/** Builds the `NAME=value` environment entry that ties COMMAND's processes to this guard. */
export const guardMark = (): string =>
  `${guardVariable}${process.pid}:${statOf(process.pid)?.startTime ?? ''}`

/**
 * Finds local processes that were started under this lock and whose guard no longer exists. This
 * happens when the guard is killed together with its elector.
 */
export const orphansOf = (lockName: string): number[] =>
  allPids().filter((pid) => {
    if (pid === process.pid || isOver(statOf(pid))) return false

    const environment = environmentOf(pid)
    const guard = environment
      .find((variable) => variable.startsWith(guardVariable))
      ?.slice(guardVariable.length)
    if (!guard || !environment.includes(`QUORATE_LOCK=${lockName}`)) return false

    const [guardPid, startTime] = guard.split(':')
    const stat = statOf(Number(guardPid))
    return isOver(stat) || stat?.startTime !== startTime
  })

/**
 * Kills the processes that an earlier elector on this machine left running. Returns their pids.
 */
export const endOrphans = (lockName: string): number[] => {
  const orphans = orphansOf(lockName)
  for (const pid of orphans) send(pid, 'SIGKILL')
  return orphans
}
