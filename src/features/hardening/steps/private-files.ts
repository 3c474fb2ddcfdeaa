import { guestScript } from '../../../machine/guest-script.js'
import { kubeletUnitPath } from '../../../render/systemd.js'
import { kubeletConfigPath } from '../../../render/worker-kubelet.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'
import { encryptsSecrets } from '../../encryption/model.js'
import { sharedKeysPath } from '../../encryption/render.js'
import { isHardened } from '../model.js'

/**
 * The files of CIS 1.1.1 to 1.1.9, 4.1.1 and 4.1.9. kubeadm and the network plugin create some of
 * them world-readable.
 */
const privatePatterns = [
  '/etc/kubernetes/manifests/*.yaml',
  '/etc/cni/net.d/*',
  kubeletUnitPath,
  `${kubeletUnitPath}.d/*.conf`,
  kubeletConfigPath,
]

/** Lists the files that have a wrong mode or are obsolete. With `repairs`, fixes them. */
const inspectFiles = async (
  { cluster, fleet }: StepContext,
  machine: string,
  { repairs }: { repairs: boolean },
): Promise<string[]> => {
  const parameters = {
    private: isHardened(cluster) ? privatePatterns.join(' ') : '',
    // The leftover file to remove.
    left: encryptsSecrets(cluster) ? '' : sharedKeysPath,
    repairs: repairs ? 'yes' : '',
  }

  const { stdout } = await fleet
    .machine(machine)
    .sh(guestScript('steps/private-files.sh', parameters), { timeoutMs: 30_000 })
  return stdout.split('\n').filter(Boolean)
}

/** Corrects file modes on a node, and removes the encryption keys once no API server uses them. */
export const protectFiles: StepWork = {
  observe: async (ctx, machine) => {
    if (!(await ctx.facts(machine)).reachable) return { state: 'todo', reason: 'does not respond' }
    const paths = await inspectFiles(ctx, machine, { repairs: false })
    return paths.length > 0 ? { state: 'todo', reason: paths.join(', ') } : { state: 'done' }
  },
  run: async (ctx, machine) => {
    await inspectFiles(ctx, machine, { repairs: true })
  },
}
