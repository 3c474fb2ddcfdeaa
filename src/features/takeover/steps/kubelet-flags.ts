import { guestScript } from '../../../machine/guest-script.js'
import { kubeletUnitPath } from '../../../render/systemd.js'
import { withAdmissionGuard } from '../../../steps/kubelet-admission/guard.js'
import { notifyUnit } from '../../../steps/pending-units.js'
import type { StepWork } from '../../../steps/step.js'

/** The scripts in guest/leave/ also refer to this drop-in. */
const dropIn = {
  path: `${kubeletUnitPath}.d/quorate-flags.conf`,
  content:
    '# Written by quorate. The flags of this kubelet are in the cluster file.\n[Service]\nUnsetEnvironment=KUBELET_EXTRA_ARGS\n',
}

/**
 * Unsets KUBELET_EXTRA_ARGS with a drop-in. `quorate adopt` has copied its flags to the cluster
 * file, and the variable would override every change there. This runs after the kubelet has
 * received the flags from the file, so that it never runs without them. The user's files stay as
 * they are.
 */
export const unsetKubeletExtraArgs: StepWork = withAdmissionGuard({
  observe: async (ctx, machine) => {
    const { stdout } = await ctx.fleet
      .machine(machine)
      .sh(guestScript('steps/owners-kubelet-flags.sh'), { timeoutMs: 30_000 })
    return stdout === ''
      ? { state: 'done' }
      : { state: 'todo', reason: 'KUBELET_EXTRA_ARGS overrides them', interrupts: ['kubelet'] }
  },
  run: async (ctx, machine) => {
    const target = ctx.fleet.machine(machine)
    await target.write([dropIn])
    await target.sh('systemctl daemon-reload', { timeoutMs: 60_000 })
    await notifyUnit(ctx, machine, 'kubelet.service', 'restart')
    ctx.invalidateCache(machine)

    ctx.emit({
      type: 'note',
      level: 'info',
      text: 'KUBELET_EXTRA_ARGS, as in /etc/default/kubelet, no longer has an effect',
      machine,
    })
  },
})
