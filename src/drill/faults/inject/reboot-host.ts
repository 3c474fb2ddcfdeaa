import { bootIdOf } from '../../../machine/boot-id.js'
import type { Machine } from '../../../machine/machine.js'
import { waitForProof } from './await-proof.js'
import type { OnMachine, OnMachineOptions } from './on-machine.js'

const queryTimeoutMs = 5000

/**
 * A clean reboot of a real host. It starts again by itself, so there is nothing to revert or to
 * remove.
 */
export const onHostReboot = (machine: Machine, { signal }: OnMachineOptions): OnMachine => {
  let before: string | undefined
  return {
    prepare: async () => {
      before = await bootIdOf(machine, queryTimeoutMs)
    },
    inject: async () => {
      await machine.sh('systemctl reboot --no-block', {
        timeoutMs: queryTimeoutMs,
        ...(signal ? { signal } : {}),
      })
    },
    awaitEffect: (deadlineMs) =>
      waitForProof(
        deadlineMs,
        async () => {
          const now = await bootIdOf(machine, queryTimeoutMs)
          if (now === undefined) return { proven: true, says: 'SSH no longer responds' }

          return now === before
            ? { proven: false, says: 'still running, not restarted' }
            : { proven: true, says: 'the boot id changed' }
        },
        signal,
      ),
    undo: async () => undefined,
    awaitUndone: (deadlineMs) =>
      waitForProof(deadlineMs, async () => {
        const now = await bootIdOf(machine, queryTimeoutMs)
        if (now === undefined) return { proven: false, says: 'SSH does not respond' }

        return now === before
          ? { proven: false, says: 'not rebooted' }
          : { proven: true, says: 'rebooted, SSH responds' }
      }),
  }
}
