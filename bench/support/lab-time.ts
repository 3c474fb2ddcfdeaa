import { readdirSync, readFileSync } from 'node:fs'
import { detectCgroups } from '../../src/lab/detect-cgroups.js'
import type { Lab } from '../../src/lab/lab.js'
import { getControlDir } from '../../src/machine/control-dir.js'
import type { Cluster } from '../../src/model/cluster.js'

const readProcFile = (pid: number, name: string): string => {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    // The process has exited, and its time now counts towards its parent.
    return ''
  }
}

/**
 * Milliseconds of CPU time of these processes and of their exited children: fields 14 to 17 of
 * proc(5), in hundredths of a second.
 */
export const readTotalCpuMs = (pids: readonly number[]): number =>
  pids
    .flatMap((pid) => readProcFile(pid, 'stat').replace(/.*\) /s, '').split(' ').slice(11, 15))
    .reduce((sum, ticks) => sum + 10 * Number(ticks), 0)

/** The CPU time of all lab machines, and of those components that a watcher never queries. */
export const readMachinesCpuMs = (
  lab: Lab,
  { machines }: Cluster,
): { machines: number; unqueried: number } => {
  const pids = machines.flatMap(({ name }) => detectCgroups(lab.paths.cgroup).listProcesses(name))
  const unqueried = pids.filter((pid) =>
    /^(kubelet|containerd|kube-controller|kube-scheduler|kube-proxy|haproxy|keepalived)$/m.test(
      readProcFile(pid, 'comm'),
    ),
  )

  return { machines: readTotalCpuMs(pids), unqueried: readTotalCpuMs(unqueried) }
}

/**
 * The CPU time of the local processes that carry connections into a lab: its relay and the SSH
 * masters.
 */
export const readTransportCpuMs = (lab: Lab, { name }: Cluster): number => {
  const marks = [lab.paths.relaySocket, `ssh: ${getControlDir(`lab/${name}`)}`]
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return readTotalCpuMs(
    pids.filter((pid) => marks.some((mark) => readProcFile(pid, 'cmdline').includes(mark))),
  )
}
