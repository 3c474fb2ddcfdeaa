import { prepareToStop } from '../../../etcd/stop.js'
import { guestScript } from '../../../machine/guest-script.js'
import { pick } from '../../../machine/ssh-fleet.js'
import { hasEtcdPod } from '../../../model/cluster.js'
import { problem } from '../../../model/problem.js'
import { drainSeconds } from '../../../render/api-server-end.js'
import { kubeletConfigPath } from '../../../render/worker-kubelet.js'
import type { StepContext } from '../../../steps/context.js'
import { adoptedStamp } from '../../../steps/stamp.js'
import type { StepWork } from '../../../steps/step.js'
import { providedBy } from '../../../steps/units.js'

/** A host that was installed again, or a new one, has no programs to keep. */
export const withKeptKubelet = (upload: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const seen = await upload.observe(ctx, machine)
    const path = pick(ctx.cluster.machines, machine).keep?.kubelet
    if (path === undefined || !(await ctx.facts(machine)).reachable) return seen
    const { exit } = await ctx.fleet.machine(machine).exec(['test', '-x', path], { timeoutMs: 30_000, allowFailure: true })
    return exit === 1 ? { state: 'blocked', problem: problem('nothing-to-keep', { reason: `it has no ${path}` }, { machine }) } : seen
  },
  run: upload.run,
})

/** Whether an adopted node is about to get quorate's programs, and with them another cgroup driver. render/kubelet.ts chooses it. */
const changesDriver = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const { files, versions, container } = await ctx.facts(machine)
  if (files[adoptedStamp] === undefined || versions.kubelet !== undefined || pick(ctx.cluster.machines, machine).keep) return false
  const config = await ctx.fleet.machine(machine).read(kubeletConfigPath)
  if (config === undefined) return false
  return /^cgroupDriver: systemd$/m.test(config) !== (container === undefined)
}

/** A pod cannot move to the cgroups of another driver. So the pods that are left after the drain end, and later steps start the node again. */
export const withOtherCgroupDriver = (install: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const seen = await install.observe(ctx, machine)
    if (seen.state !== 'todo' || !(await changesDriver(ctx, machine))) return seen
    const interrupts = providedBy(pick(ctx.cluster.machines, machine)).filter((part) => part !== 'entry')
    return { ...seen, reason: 'the cgroup driver changes, so all pods of the node restart', interrupts }
  },
  run: async (ctx, machine) => {
    if (await changesDriver(ctx, machine)) {
      if (hasEtcdPod(pick(ctx.cluster.machines, machine))) await prepareToStop(ctx, machine)
      const script = guestScript('steps/stop-pods.sh', { patience: drainSeconds }, 'faults/functions.sh')
      await ctx.fleet.machine(machine).sh(script, { timeoutMs: (3 * drainSeconds + 120) * 1000 })
    }
    await install.run(ctx, machine)
  },
})
