import { guestScript } from '../../machine/guest-script.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'

/** The DaemonSet replaces its pods one after another, so the last node waits for all others. */
const patienceOf = ({ cluster }: StepContext): number => 120 + 20 * cluster.machines.length

const query = (
  ctx: StepContext,
  machine: string,
  verb: 'find' | 'remove',
): Promise<{ stdout: string }> =>
  ctx.fleet
    .machine(machine)
    .sh(guestScript('steps/former-proxy-rules.sh', { verb, patience: patienceOf(ctx) }), {
      timeoutMs: (patienceOf(ctx) + 60) * 1000,
    })

/**
 * The rules of kube-proxy's previous mode would keep sending requests to pods that no longer exist.
 * Its new image cannot remove them.
 */
export const removePreviousProxyRules: StepWork = {
  observe: async (ctx, machine) =>
    (await query(ctx, machine, 'find')).stdout === ''
      ? { state: 'done' }
      : { state: 'todo', reason: 'kube-proxy changes to nftables' },
  run: async (ctx, machine) => {
    await query(ctx, machine, 'remove')
  },
}
