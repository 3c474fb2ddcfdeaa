import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { shellQuote } from '../machine/process.js'
import { type Cgroups, labWeight, listCgroupProcesses, removeCgroupTree } from './cgroups.js'

const controllers = [
  'cpu',
  'cpuacct',
  'cpuset',
  'memory',
  'devices',
  'freezer',
  'blkio',
  'pids',
  'systemd',
  'unified',
]

/**
 * cgroup v1: creates a group in the hierarchy of every controller. systemd does not manage cpuset
 * and freezer there, so a systemd unit is not sufficient.
 */
export const createCgroupsV1 = (lab: string, base: string): Cgroups => {
  const mountedControllers = controllers.filter((controller) =>
    existsSync(`${base}/${controller}/cgroup.procs`),
  )
  const groupPath = (controller: string, machine: string): string =>
    `${base}/${controller}/${lab}/${machine}`

  return {
    launch: (machine, weight, argv) =>
      [
        `mkdir -p ${mountedControllers.map((controller) => groupPath(controller, machine)).join(' ')}`,
        // A new cpuset has no CPUs and no memory, and rejects processes, until both are copied from
        // its parent (cpuset(7)).
        `read -r cpus < ${base}/cpuset/cpuset.cpus; read -r mems < ${base}/cpuset/cpuset.mems`,
        ...[`${base}/cpuset/${lab}`, groupPath('cpuset', machine)].map(
          (dir) => `echo "$cpus" > ${dir}/cpuset.cpus; echo "$mems" > ${dir}/cpuset.mems`,
        ),
        `echo ${labWeight * 1024} > ${base}/cpu/${lab}/cpu.shares; echo ${weight * 1024} > ${groupPath('cpu', machine)}/cpu.shares`,
        ...mountedControllers.map(
          (controller) =>
            `echo $$ > ${groupPath(controller, machine)}/cgroup.procs${controller === 'unified' ? ' || true' : ''}`,
        ),
        `exec ${argv.map(shellQuote).join(' ')}`,
      ].join('\n'),
    listProcesses: (machine) => [
      ...new Set(
        ['systemd', 'freezer', 'pids'].flatMap((controller) =>
          listCgroupProcesses(groupPath(controller, machine)),
        ),
      ),
    ],
    setFrozen: (machine, frozen) =>
      writeFile(`${groupPath('freezer', machine)}/freezer.state`, frozen ? 'FROZEN' : 'THAWED'),
    setWeight: (machine, weight) =>
      writeFile(`${groupPath('cpu', machine)}/cpu.shares`, String(weight * 1024)),
    remove: async (machine) => {
      await Promise.all(
        mountedControllers.map((controller) =>
          removeCgroupTree(
            machine ? groupPath(controller, machine) : `${base}/${controller}/${lab}`,
          ),
        ),
      )
    },
  }
}
