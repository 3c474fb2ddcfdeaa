// Finds, through /proc, and signals all processes of the command that `quorate elect` runs
// (COMMAND), including those that left its process group.

import { readdirSync, readFileSync } from 'node:fs'
import { signalPid } from '../base/signal-pid.js'
import { discardError } from '../base/trace.js'

/** Selected fields of /proc/PID/stat. */
interface ProcStat {
  state: string
  processGroup: number
  session: number
  threads: number
  /** In clock ticks since boot. Together with the process id, it identifies a process uniquely. */
  startTime: string
}

export const readProcStat = (pid: number): ProcStat | undefined => {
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

export const readProcEnviron = (pid: number): string[] => {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0')
  } catch (error) {
    discardError(error)
    return []
  }
}

export const listAllPids = (): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)

/** Whether a process has exited: it no longer exists, or is a zombie. */
export const hasPidExited = (pid: number): boolean => isDeadProcess(readProcStat(pid))

/** A zombie with several threads is still alive: only its main thread has exited. */
export const isDeadProcess = (stat: ProcStat | undefined): boolean =>
  !stat || stat.state === 'X' || (stat.state === 'Z' && stat.threads <= 1)

/** COMMAND and all processes that it started. */
export interface ProcessTree {
  /** The pid of COMMAND, which leads its own process group and session. 0 if unknown. */
  leader: number
  /** `NAME=value` in the environment of all these processes. */
  mark: string
  /** COMMAND's start time, as in ProcStat. Older processes cannot belong to the tree. */
  since: number
}

/** Call this while COMMAND runs, or before its exit status is collected. */
export const identifyProcessTree = (leader: number, mark: string): ProcessTree => ({
  leader,
  mark,
  since: Number(readProcStat(leader)?.startTime ?? 0),
})

const isInGroup = ({ leader }: ProcessTree, stat: ProcStat): boolean =>
  leader > 1 && stat.processGroup === leader

/**
 * All running processes of COMMAND: its process group, its session, and processes that left both
 * but have the mark in their environment. Zombies do not count.
 */
export const listTreePids = (tree: ProcessTree): number[] =>
  listAllPids().filter((pid) => {
    const stat = readProcStat(pid)
    if (!stat || isDeadProcess(stat) || pid === process.pid) return false
    if (Number(stat.startTime) < tree.since) return false

    return (
      isInGroup(tree, stat) ||
      (tree.leader > 1 && stat.session === tree.leader) ||
      readProcEnviron(pid).includes(tree.mark)
    )
  })

/**
 * Signals only the process group, in one call. Without a leader, kill(-0) would signal this
 * process's own group.
 */
export const signalGroup = ({ leader }: ProcessTree, signal: NodeJS.Signals): void => {
  if (leader > 1) signalPid(-leader, signal)
}

/**
 * Sends SIGTERM to the process group, then SIGCONT so that stopped processes can react. With
 * `includeDetached`, also signals processes that left the group.
 */
export const terminateProcessTree = (tree: ProcessTree, includeDetached: boolean): void => {
  const pids = includeDetached ? listTreePids(tree) : []
  for (const signal of ['SIGTERM', 'SIGCONT'] as const) {
    signalGroup(tree, signal)
    for (const pid of pids) signalPid(pid, signal)
  }
}

/** Sends SIGKILL to all processes, first to the group. Returns those that were still running. */
export const killProcessTree = (tree: ProcessTree): number[] => {
  signalGroup(tree, 'SIGKILL')
  const members = listTreePids(tree)
  for (const pid of members) signalPid(pid, 'SIGKILL')
  return members
}
