import { guestScript } from '../../machine/guest-script.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import type { Difference } from '../../model/plan.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'
import { fastFailoverUnit, runsFastFailover } from './model.js'
import { fastFailoverPaths } from './render/service.js'

const listInstalledPaths = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const { files } = await ctx.facts(machine)
  return fastFailoverPaths.filter((path) => files[path] !== undefined)
}

const runServiceScript = async (
  ctx: StepContext,
  machine: string,
  parameters: { wanted: string; unwanted: string; files: string },
): Promise<void> => {
  const script = guestScript('steps/optional-services.sh', parameters)
  await ctx.fleet.machine(machine).sh(script, { timeoutMs: 60_000 })
  ctx.invalidateCache(machine)
}

/** The check fast-failover/running reports whether the started service works, and why not. */
const startService: StepWork = {
  observe: async (ctx, machine) => {
    const { units, disabled = [] } = await ctx.facts(machine)

    // systemd restarts the service while the API server of its machine is not ready.
    if (!['active', 'activating'].includes(units[fastFailoverUnit] ?? '')) {
      return { state: 'todo', reason: `${fastFailoverUnit} not running` }
    }

    return disabled.includes(fastFailoverUnit)
      ? { state: 'todo', reason: `${fastFailoverUnit} would not start at boot` }
      : { state: 'done' }
  },
  run: (ctx, machine) =>
    runServiceScript(ctx, machine, { wanted: fastFailoverUnit, unwanted: '', files: '' }),
}

const removeService: StepWork = {
  observe: async (ctx, machine) => {
    const paths = await listInstalledPaths(ctx, machine)
    if (paths.length === 0) return { state: 'done' }

    const differences = paths.map((path): Difference => ({ of: path, action: 'delete', lines: [] }))
    return { state: 'todo', reason: `${fastFailoverUnit} is no longer needed`, differences }
  },
  run: async (ctx, machine) => {
    const paths = await listInstalledPaths(ctx, machine)
    const unwanted = paths.some((path) => path.endsWith(fastFailoverUnit)) ? fastFailoverUnit : ''

    await runServiceScript(ctx, machine, { wanted: '', unwanted, files: paths.join(' ') })
  },
}

const selectWork = ({ cluster }: StepContext, machine: string): StepWork =>
  runsFastFailover(cluster, getMachineByName(cluster.machines, machine))
    ? startService
    : removeService

/** Starts the service whose files `machines/configure` has written, or removes it. */
export const reconcileFastFailover: StepWork = {
  observe: (ctx, machine) => selectWork(ctx, machine).observe(ctx, machine),
  run: (ctx, machine) => selectWork(ctx, machine).run(ctx, machine),
}
