import { guestScript } from '../machine/guest-script.js'
import { pick } from '../machine/ssh-fleet.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import type { StepContext } from './context.js'
import { managerOn } from './packaged-programs.js'
import type { StepWork } from './step.js'

/** `sign` is what shows that the manager serves the owner of the host. */
export const inOtherUse = ({ title }: VirtualIpManager, sign: string, machine: string): Problem =>
  problem('virtual-ip-manager-in-use', { manager: title, sign }, { machine })

/**
 * Undefined if the manager is free, or belongs to the cluster. `free` is the script that ends an
 * idle one.
 */
const findUse = async (
  ctx: StepContext,
  machine: string,
): Promise<{ problem: Problem } | { title: string; free: string } | undefined> => {
  const manager = managerOn(ctx.cluster, pick(ctx.cluster.machines, machine))
  const scripts = manager?.packages.otherUse
  if (!scripts || !(await ctx.facts(machine)).reachable) return undefined

  const { stdout } = await ctx.fleet
    .machine(machine)
    .sh(guestScript(scripts.find), { timeoutMs: 30_000 })
  const [, sign] = /^other-use (.*)$/m.exec(stdout) ?? []
  if (sign) return { problem: inOtherUse(manager, sign, machine) }

  return stdout.trim() === 'idle' ? { title: manager.title, free: scripts.free } : undefined
}

/**
 * Installs nothing on a balancer whose manager of the virtual IP serves the owner of the host.
 * Preflight finds this only on new hosts, not on a member that becomes a balancer or gets another
 * manager.
 */
export const withFreeManager = (upload: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const [use, seen] = await Promise.all([findUse(ctx, machine), upload.observe(ctx, machine)])
    if (use && 'problem' in use) return { state: 'blocked', problem: use.problem }

    return use && seen.state === 'done'
      ? { state: 'todo', reason: `${use.title} has the configuration from its package` }
      : seen
  },
  run: async (ctx, machine) => {
    const use = await findUse(ctx, machine)
    if (use && 'problem' in use) throw new ProblemError(use.problem)

    // The upload records the state of the host, so it comes first.
    if (!use || (await upload.observe(ctx, machine)).state !== 'done') {
      await upload.run(ctx, machine)
    }
    if (!use) return

    await ctx.fleet.machine(machine).sh(guestScript(use.free), { timeoutMs: 180_000 })
    ctx.forget(machine)
  },
})
