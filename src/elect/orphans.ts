import { allPids, environmentOf, isOver, send, statOf } from './processes.js'

const guardVariable = 'QUORATE_GUARD='

/** Environment variable that marks all processes of this guard, for `orphansOf`. */
export const guardMark = (): string =>
  `${guardVariable}${process.pid}:${statOf(process.pid)?.startTime ?? ''}`

/**
 * Processes of a lock whose guard on this machine no longer exists: it was killed together with its
 * elector, so COMMAND kept running.
 */
export const orphansOf = (lock: string): number[] =>
  allPids().filter((pid) => {
    if (pid === process.pid || isOver(statOf(pid))) return false

    const environment = environmentOf(pid)
    const guard = environment
      .find((one) => one.startsWith(guardVariable))
      ?.slice(guardVariable.length)
    if (!guard || !environment.includes(`QUORATE_LOCK=${lock}`)) return false

    const [guardPid, startTime] = guard.split(':')
    const stat = statOf(Number(guardPid))
    return isOver(stat) || stat?.startTime !== startTime
  })

/**
 * Ends the processes that an earlier elector on this machine left running. Returns those that had
 * to be killed.
 */
export const endOrphans = (lock: string): number[] => {
  const orphans = orphansOf(lock)
  for (const pid of orphans) send(pid, 'SIGKILL')
  return orphans
}
