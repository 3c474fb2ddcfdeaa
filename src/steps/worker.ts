import type { StepWork } from './step.js'
import { toActiveUnitStates } from './units.js'

/**
 * Starts containerd and the kubelet on a worker. The kubelet already has its configuration and
 * certificate, so it needs neither a bootstrap token nor a running API server.
 */
export const startWorker: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    return facts.units['kubelet.service'] === 'active'
      ? { state: 'done' }
      : { state: 'todo', reason: 'kubelet is not running' }
  },
  run: async (ctx, machine) => {
    const script = `systemctl enable --no-reload --quiet containerd.service kubelet.service
systemctl start containerd.service kubelet.service
`
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 60_000 })
    ctx.updateCachedFacts(machine, {
      units: toActiveUnitStates(['containerd.service', 'kubelet.service']),
    })
  },
}
