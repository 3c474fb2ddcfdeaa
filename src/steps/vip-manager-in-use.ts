// Keeps quorate from reconfiguring a virtual IP manager, such as Pacemaker, that the user already
// runs for another purpose. One that runs only because its package started it is stopped.

import { guestScript } from '../machine/guest-script.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import type { StepContext } from './context.js'
import { findMachineVipManager } from './packaged-binaries.js'
import type { StepWork } from './step.js'

/** `evidence` is what shows that the user runs the virtual IP manager for another purpose. */
export const buildManagerInUseProblem = (
  { title }: VirtualIpManager,
  evidence: string,
  machine: string,
): Problem => problem('virtual-ip-manager-in-use', { manager: title, sign: evidence }, { machine })

/** A manager that still has its package's configuration. `freeScript` stops it. */
interface IdleManager {
  title: string
  freeScript: string
}

/**
 * Finds out whether the machine's virtual IP manager is idle or serves another purpose. Undefined
 * if it is free, or belongs to the cluster.
 */
const inspectManager = async (
  ctx: StepContext,
  machine: string,
): Promise<{ problem: Problem } | IdleManager | undefined> => {
  const manager = findMachineVipManager(
    ctx.cluster,
    getMachineByName(ctx.cluster.machines, machine),
  )
  const scripts = manager?.packages.otherUse
  if (!scripts || !(await ctx.facts(machine)).reachable) return undefined

  const { stdout } = await ctx.fleet
    .machine(machine)
    .sh(guestScript(scripts.find), { timeoutMs: 30_000 })
  const [, evidence] = /^other-use (.*)$/m.exec(stdout) ?? []
  if (evidence) return { problem: buildManagerInUseProblem(manager, evidence, machine) }

  return stdout.trim() === 'idle' ? { title: manager.title, freeScript: scripts.free } : undefined
}

/**
 * Blocks the upload to a balancer whose virtual IP manager the user runs for another purpose.
 * Preflight detects this only on new hosts, not on a cluster member that becomes a balancer or
 * switches managers.
 */
export const withVipManagerGuard = (upload: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const [usage, status] = await Promise.all([
      inspectManager(ctx, machine),
      upload.observe(ctx, machine),
    ])
    if (usage && 'problem' in usage) return { state: 'blocked', problem: usage.problem }

    return usage && status.state === 'done'
      ? { state: 'todo', reason: `${usage.title} has the configuration from its package` }
      : status
  },
  run: async (ctx, machine) => {
    const usage = await inspectManager(ctx, machine)
    if (usage && 'problem' in usage) throw new ProblemError(usage.problem)

    // The upload records the state of the host, so it comes first.
    const canSkipUpload = usage && (await upload.observe(ctx, machine)).state === 'done'
    if (!canSkipUpload) await upload.run(ctx, machine)
    if (!usage) return

    await ctx.fleet.machine(machine).sh(guestScript(usage.freeScript), { timeoutMs: 180_000 })
    ctx.invalidateCache(machine)
  },
})
