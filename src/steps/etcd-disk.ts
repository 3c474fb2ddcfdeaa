import { guestScript } from '../machine/guest-script.js'
import { etcdMachines } from '../model/cluster.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import { etcdDataDir } from '../render/etcd.js'
import type { StepContext } from './context.js'
import { etcdLog } from './etcd.js'
import type { StepWork } from './step.js'

const diskProblem = async (ctx: StepContext, machine: string): Promise<Problem | undefined> => {
  if (
    !ctx.cluster.etcd.ownDisk ||
    !etcdMachines(ctx.cluster).some(({ name }) => name === machine)
  ) {
    return undefined
  }

  const { reachable, etcdDiskFreeBytes, files } = await ctx.facts(machine)
  if (!reachable) return undefined
  if (etcdDiskFreeBytes === undefined) {
    return problem('etcd-disk-not-mounted', { folder: etcdDataDir }, { machine })
  }
  if (files[etcdLog] !== undefined || ctx.dataLost?.has(machine) || !(await ctx.inService())) {
    return undefined
  }

  const { stdout } = await ctx.fleet
    .machine(machine)
    .sh(guestScript('etcd/hidden-data.sh', { data_dir: etcdDataDir }), { timeoutMs: 30_000 })
  return stdout.trim() === 'hidden'
    ? problem('etcd-data-hidden', { folder: etcdDataDir }, { machine })
    : undefined
}

/**
 * With `etcd.ownDisk`, the step and all later ones of a member's machine wait for its disk. Nothing
 * is written below the mount point.
 */
export const withEtcdDisk = (work: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const found = await diskProblem(ctx, machine)
    return found ? { state: 'blocked', problem: found } : work.observe(ctx, machine)
  },
  run: async (ctx, machine) => {
    const found = await diskProblem(ctx, machine)
    if (found) throw new ProblemError(found)
    await work.run(ctx, machine)
  },
})
