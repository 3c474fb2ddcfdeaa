import { guestScript } from '../../machine/guest-script.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'

/** The DaemonSet replaces its pods one after another, so the last node waits for all others. */
const getTimeoutSeconds = ({ cluster }: StepContext): number => 120 + 20 * cluster.machines.length

const runRulesScript = (
  ctx: StepContext,
  machine: string,
  command: 'find' | 'remove',
): Promise<{ stdout: string }> =>
  ctx.fleet.machine(machine).sh(
    guestScript('steps/old-proxy-rules.sh', {
      verb: command,
      patience: getTimeoutSeconds(ctx),
    }),
    {
      timeoutMs: (getTimeoutSeconds(ctx) + 60) * 1000,
    },
  )

/**
 * Removes the iptables or IPVS rules of kube-proxy's previous mode, which would keep sending
 * requests to pods that no longer exist. The new kube-proxy image cannot remove them.
 */
export const removePreviousProxyRules: StepWork = {
  observe: async (ctx, machine) =>
    (await runRulesScript(ctx, machine, 'find')).stdout === ''
      ? { state: 'done' }
      : { state: 'todo', reason: 'kube-proxy changes to nftables' },
  run: async (ctx, machine) => {
    await runRulesScript(ctx, machine, 'remove')
  },
}
