import { guestScript } from '../machine/guest-script.js'
import { etcdMachines } from '../model/cluster.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import { etcdDataDir } from '../render/etcd.js'
import type { StepContext } from './context.js'
import { etcdWalPath } from './etcd.js'
import type { StepWork } from './step.js'

const findDiskProblem = async (ctx: StepContext, machine: string): Promise<Problem | undefined> => {
  if (!ctx.cluster.etcd.ownDisk) return undefined
  if (!etcdMachines(ctx.cluster).some(({ name }) => name === machine)) return undefined

  const { reachable, etcdDiskFreeBytes, files } = await ctx.facts(machine)
  if (!reachable) return undefined
  if (etcdDiskFreeBytes === undefined) {
    return problem('etcd-disk-not-mounted', { folder: etcdDataDir }, { machine })
  }

  const hasData = files[etcdWalPath] !== undefined
  if (hasData || ctx.dataLost?.has(machine)) return undefined
  if (!(await ctx.inService())) return undefined

  // The disk may have been mounted over the member's data.
  const script = guestScript('etcd/hidden-data.sh', { data_dir: etcdDataDir })
  const { stdout } = await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
  if (stdout.trim() !== 'hidden') return undefined

  return problem('etcd-data-hidden', { folder: etcdDataDir }, { machine })
}

/**
 * With `etcd.ownDisk`, blocks a step, and so all later steps on an etcd machine, until the disk is
 * mounted. Until then, nothing is written below the mount point.
 */
export const withEtcdDisk = (work: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const diskProblem = await findDiskProblem(ctx, machine)
    return diskProblem ? { state: 'blocked', problem: diskProblem } : work.observe(ctx, machine)
  },
  run: async (ctx, machine) => {
    const diskProblem = await findDiskProblem(ctx, machine)
    if (diskProblem) throw new ProblemError(diskProblem)
    await work.run(ctx, machine)
  },
})
