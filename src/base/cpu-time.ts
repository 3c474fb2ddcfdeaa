// Reads the CPU usage of this computer and of single processes from /proc.

import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'

/**
 * The kernel reports times in hundredths of a second on all supported architectures (USER_HZ,
 * proc(5)).
 */
const tickMs = 10

/** Parses a CPU list such as `0-3,8` (cpuset(7)). */
export const parseCpuList = (list: string): number[] =>
  list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, i) => first + i)
  })

/** The CPUs on which this process may run. */
const readAllowedCpus = (): number[] => {
  const status = readFileSync('/proc/self/status', 'utf8')
  return parseCpuList(/^Cpus_allowed_list:\s*(\S+)/m.exec(status)?.[1] ?? '0')
}

export interface CpuTimes {
  /** Busy and idle time, summed over the CPUs. */
  totalMs: number
  /** Excludes low-priority (nice) processes, which yield to all others. */
  busyMs: number
}

/** Sums the times of the given CPUs since boot, from the content of /proc/stat. */
export const parseCpuTimes = (stat: string, cpus: readonly number[]): CpuTimes => {
  const times = { totalMs: 0, busyMs: 0 }
  for (const line of stat.split('\n')) {
    const [name, ...fields] = line.split(/\s+/)
    if (!cpus.some((cpu) => name === `cpu${cpu}`)) continue

    const [user = 0, nice = 0, system = 0, idle = 0, iowait = 0, irq = 0, softirq = 0, steal = 0] =
      fields.map(Number)
    const busy = user + system + irq + softirq + steal
    times.busyMs += busy * tickMs
    times.totalMs += (busy + nice + idle + iowait) * tickMs
  }

  return times
}

const hasProc = (): boolean => existsSync('/proc/stat')

/**
 * Reads the times of the CPUs on which this process may run. Without /proc (where no lab can run
 * either), the busy time is unknown and reported as 0.
 */
export const readCpuTimes = (): CpuTimes =>
  hasProc()
    ? parseCpuTimes(readFileSync('/proc/stat', 'utf8'), readAllowedCpus())
    : { totalMs: performance.now() * availableParallelism(), busyMs: 0 }

/**
 * The CPU time that a process has used so far, with all its threads. Without /proc, that of another
 * process counts as 0.
 */
export const readProcessCpuMs = (pid: number): number => {
  if (!hasProc()) {
    return pid === process.pid ? (process.cpuUsage().user + process.cpuUsage().system) / 1000 : 0
  }

  // The name in brackets can contain spaces. utime and stime are the 12th and 13th fields after it.
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * tickMs
}
