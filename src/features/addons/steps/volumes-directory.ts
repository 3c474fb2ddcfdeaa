// A pod may run as any user, so everybody may write to a volume. The parent directory keeps the
// other users of the host out. Pods do not pass through it, because the kubelet mounts their volume.

import { guestScript } from '../../../machine/guest-script.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'
import { volumesDirectory } from '../render/local-storage.js'

/** Returns `missing`, `open` or `closed`. */
const runScript = async (
  { fleet }: StepContext,
  machine: string,
  command: 'show' | 'close',
): Promise<string> => {
  const script = guestScript('steps/volumes-directory.sh', { directory: volumesDirectory, command })
  return (await fleet.machine(machine).sh(script, { timeoutMs: 30_000 })).stdout.trim()
}

/** Without `repairs`, it only creates the directory on a node that has none. */
export const closeVolumesDirectory = ({ repairs }: { repairs: boolean }): StepWork => ({
  observe: async (ctx, machine) => {
    if (!(await ctx.facts(machine)).reachable) return { state: 'todo', reason: 'does not respond' }

    const state = await runScript(ctx, machine, 'show')
    const isDue = state === 'missing' || (state === 'open' && repairs)
    const reason = `${volumesDirectory} is ${state === 'open' ? 'open to all users' : state}`

    return isDue ? { state: 'todo', reason } : { state: 'done' }
  },
  run: async (ctx, machine) => {
    await runScript(ctx, machine, 'close')
  },
})
