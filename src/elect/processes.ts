import { readdirSync, readFileSync } from 'node:fs'
import { discardError } from '../base/trace.js'

interface Stat {
  state: string
  processGroup: number
  session: number
  threads: number
  /** In clock ticks since boot. Together with the process id, it identifies a process uniquely. */
  startTime: string
}

export const statOf = (pid: number): Stat | undefined => {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // The name in parentheses may contain spaces and parentheses, so the fields start after the
    // last one.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    const [state = '', , processGroup, session] = fields

    return {
      state,
      processGroup: Number(processGroup),
      session: Number(session),
      threads: Number(fields[17]),
      startTime: fields[19] ?? '',
    }
  } catch (error) {
    discardError(error)
    return undefined
  }
}

export const environmentOf = (pid: number): string[] => {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0')
  } catch (error) {
    discardError(error)
    return []
  }
}

export const allPids = (): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)

/** Whether a process has ended: it does not exist any more, or is a zombie. */
export const hasEnded = (pid: number): boolean => isOver(statOf(pid))

/** A process whose first thread has ended appears as a zombie, although other threads still run. */
export const isOver = (stat: Stat | undefined): boolean =>
  !stat || stat.state === 'X' || (stat.state === 'Z' && stat.threads <= 1)

/** COMMAND and all processes that it started. */
export interface Family {
  /** Process id of COMMAND, which has its own process group and session. 0 = not known. */
  leader: number
  /** `NAME=value` in the environment of all these processes. */
  mark: string
  /** Start time of COMMAND, see Stat. Older processes do not belong to it. */
  since: number
}

/** Call this while COMMAND runs, or before its exit status is collected. */
export const familyOf = (leader: number, mark: string): Family => ({
  leader,
  mark,
  since: Number(statOf(leader)?.startTime ?? 0),
})

const inGroup = ({ leader }: Family, stat: Stat): boolean =>
  leader > 1 && stat.processGroup === leader

/**
 * All running processes of COMMAND: its process group, its session, and processes that left both
 * but have the mark in their environment. Zombies do not count.
 */
export const membersOf = (family: Family): number[] =>
  allPids().filter((pid) => {
    const stat = statOf(pid)
    if (!stat || isOver(stat) || pid === process.pid || Number(stat.startTime) < family.since) {
      return false
    }

    return (
      inGroup(family, stat) ||
      (family.leader > 1 && stat.session === family.leader) ||
      environmentOf(pid).includes(family.mark)
    )
  })

export const send = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(pid, signal)
  } catch (error) {
    // The process has just ended.
    discardError(error)
  }
}

/**
 * Signals only the process group, in one call. Without a leader, kill(-0) would signal this
 * process's own group.
 */
export const signalGroup = ({ leader }: Family, signal: NodeJS.Signals): void => {
  if (leader > 1) send(-leader, signal)
}

/** Sends SIGTERM to all processes, and SIGCONT so that stopped ones can react. */
export const askToEnd = (family: Family, strays: boolean): void => {
  const pids = strays ? membersOf(family) : []
  for (const signal of ['SIGTERM', 'SIGCONT'] as const) {
    signalGroup(family, signal)
    for (const pid of pids) send(pid, signal)
  }
}

/** Sends SIGKILL to all processes, first to the group. Returns those that were still running. */
export const killAll = (family: Family): number[] => {
  signalGroup(family, 'SIGKILL')
  const members = membersOf(family)
  for (const pid of members) send(pid, 'SIGKILL')
  return members
}
