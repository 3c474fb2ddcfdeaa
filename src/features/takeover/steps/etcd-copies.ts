import type { Machine } from '../../../machine/machine.js'
import type { StepContext } from '../../../steps/context.js'
import { warnAbout } from '../../../steps/move-pods.js'
import { adoptedStamp } from '../../../steps/stamp.js'

/**
 * kubeadm leaves a copy of etcd's data after each upgrade. It belongs to the user, so it stays on a
 * machine that is removed.
 */
export const warnOfEtcdCopies = async (ctx: StepContext, machine: Machine): Promise<void> => {
  const script = `[ ! -e ${adoptedStamp} ] || ls -d /etc/kubernetes/tmp/kubeadm-backup-etcd-* 2>/dev/null || true`
  const copies = (await machine.sh(script, { timeoutMs: 30_000 })).stdout
    .split('\n')
    .filter(Boolean)

  warnAbout(
    ctx,
    machine.name,
    copies,
    "kubeadm's copies of etcd stay on the machine, with all Secrets. Delete them before you give it away",
  )
}
