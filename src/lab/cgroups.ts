import { readdirSync, readFileSync } from 'node:fs'
import { readdir, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { discardError, fallBackTo } from '../base/trace.js'

/**
 * The control groups of one lab. For the kernel, each machine is a group that can be weighted,
 * frozen and measured.
 */
export interface Cgroups {
  /**
   * Returns a script that creates the group of a machine if necessary, moves the shell into it, and
   * replaces the shell with the command `argv`.
   */
  launch(machine: string, weight: number, argv: readonly string[]): string
  /** Every process of a machine, including those in its containers. */
  listProcesses(machine: string): number[]
  /** Freezes or thaws every process of a machine at once, like the pause of a hypervisor. */
  setFrozen(machine: string, frozen: boolean): Promise<void>
  /**
   * Share of CPU time relative to the other machines of the lab under CPU contention. Default 1.
   */
  setWeight(machine: string, weight: number): Promise<void>
  /**
   * Removes the groups of one machine or of the whole lab. Groups that still contain processes
   * stay.
   */
  remove(machine?: string): Promise<void>
}

/**
 * All machines of a lab together have the same weight as this many busy threads of the computer.
 * With the kernel's default, the weight of one thread, a compiler running at the same time would
 * take most of the CPU time, and clusters would lose leases that they would keep on real machines.
 */
export const labWeight = 8

/** Every process in a group and its subgroups. */
export const listCgroupProcesses = (dir: string): number[] => {
  try {
    const pids = readFileSync(join(dir, 'cgroup.procs'), 'utf8')
      .split('\n')
      .filter(Boolean)
      .map(Number)
    const subgroups = readdirSync(dir, { withFileTypes: true }).filter((entry) =>
      entry.isDirectory(),
    )

    return [...pids, ...subgroups.flatMap((entry) => listCgroupProcesses(join(dir, entry.name)))]
  } catch (error) {
    // The group was removed in the meantime, so it has no processes.
    discardError(error)
    return []
  }
}

/** Removes a group and its subgroups. Groups that still contain processes stay. */
export const removeCgroupTree = async (dir: string): Promise<void> => {
  const entries = await readdir(dir, { withFileTypes: true }).catch(fallBackTo([]))
  for (const entry of entries) {
    if (entry.isDirectory()) await removeCgroupTree(join(dir, entry.name))
  }
  await rmdir(dir).catch(fallBackTo(undefined))
}
