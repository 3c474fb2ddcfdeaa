import { readdirSync, readFileSync } from 'node:fs'
import { detectCgroups } from '../../src/lab/detect-cgroups.js'
import type { Lab } from '../../src/lab/lab.js'
import { getControlDir } from '../../src/machine/control-dir.js'
import type { Cluster } from '../../src/model/cluster.js'

const readOf = (pid: number, name: string): string => {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    // The process has ended, and its time is now part of that of its parent.
    return ''
  }
}

/**
 * Milliseconds of CPU time of these processes and of their ended children: fields 14 to 17 of
 * proc(5), in hundredths of a second.
 */
export const timeOf = (pids: readonly number[]): number =>
  pids
    .flatMap((pid) => readOf(pid, 'stat').replace(/.*\) /s, '').split(' ').slice(11, 15))
    .reduce((sum, ticks) => sum + 10 * Number(ticks), 0)

/** The time of all machines of a lab, and that of their programs which a watcher never asks. */
export const machinesTime = (
  lab: Lab,
  { machines }: Cluster,
): { machines: number; unasked: number } => {
  const pids = machines.flatMap(({ name }) => detectCgroups(lab.paths.cgroup).listProcesses(name))
  const unasked = pids.filter((pid) =>
    /^(kubelet|containerd|kube-controller|kube-scheduler|kube-proxy|haproxy|keepalived)$/m.test(
      readOf(pid, 'comm'),
    ),
  )

  return { machines: timeOf(pids), unasked: timeOf(unasked) }
}

/**
 * The time of the processes on this computer that carry connections into a lab: its relay and the
 * masters of SSH.
 */
export const carriersTime = (lab: Lab, { name }: Cluster): number => {
  const marks = [lab.paths.relaySocket, `ssh: ${getControlDir(`lab/${name}`)}`]
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return timeOf(pids.filter((pid) => marks.some((mark) => readOf(pid, 'cmdline').includes(mark))))
}
