import { readBootId } from '../../../machine/boot-id.js'
import type { Machine } from '../../../machine/machine.js'
import type { Proof } from '../../report/drill-report.js'
import { waitForProof } from './proofs.js'
import type { FaultInjector, FaultInjectorOptions } from './script-injector.js'

const queryTimeoutMs = 5000

/** Each query opens an SSH session, which takes CPU time from a machine that hands its roles over. */
export const shutdownPollIntervalMs = 1000

/** Undefined if the machine was unreachable. */
type BootId = string | undefined

export const verifyRebootStarted = (bootId: BootId, initialBootId: BootId): Proof => {
  if (initialBootId === undefined) {
    return { proven: false, says: 'SSH did not respond before the fault' }
  }
  if (bootId === undefined) return { proven: true, says: 'SSH no longer responds' }
  if (bootId === initialBootId) return { proven: false, says: 'still running, not restarted' }
  return { proven: true, says: 'the boot id changed' }
}

export const verifyRebootFinished = (bootId: BootId, initialBootId: BootId): Proof => {
  if (bootId === undefined) return { proven: false, says: 'SSH does not respond' }
  if (bootId === initialBootId) return { proven: false, says: 'not rebooted' }
  return { proven: true, says: 'rebooted, SSH responds' }
}

/**
 * Creates the injector that cleanly reboots a real host. The host starts again by itself, so there
 * is nothing to revert or clean up.
 */
export const createRebootInjector = (
  machine: Machine,
  { signal }: FaultInjectorOptions,
): FaultInjector => {
  let initialBootId: BootId

  const queryBootId = (): Promise<BootId> => readBootId(machine, queryTimeoutMs)
  const verifyStarted = async () => verifyRebootStarted(await queryBootId(), initialBootId)
  const verifyFinished = async () => verifyRebootFinished(await queryBootId(), initialBootId)

  return {
    prepare: async () => {
      initialBootId = await queryBootId()
    },
    inject: async () => {
      await machine.sh('systemctl reboot --no-block', {
        timeoutMs: queryTimeoutMs,
        ...(signal ? { signal } : {}),
      })
    },
    awaitEffect: (timeoutMs) =>
      waitForProof(timeoutMs, verifyStarted, signal, shutdownPollIntervalMs),
    undo: async () => undefined,
    awaitUndone: (timeoutMs) => waitForProof(timeoutMs, verifyFinished),
  }
}
