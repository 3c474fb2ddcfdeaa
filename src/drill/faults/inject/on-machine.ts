import { describeError } from '../../../base/reason.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { lastLine } from '../../../machine/process.js'
import { problemError } from '../../../model/problem.js'
import type { TimedProof } from '../active-fault.js'
import { waitForProof } from './await-proof.js'
import type { FaultFiles } from './fault-files.js'
import { faultDir } from './names.js'
import {
  armPreparationScript,
  armScript,
  disarmPreparationScript,
  forgetScript,
} from './undo-timer.js'

/** Time limit for the preparation, which may restart etcd. It has its own timer. */
const prepareTimeoutMs = 180_000
/** Time limit for the revert. An etcd member that is replaced has to copy the store. */
const undoTimeoutMs = 200_000
const queryTimeoutMs = 15_000

/** Injects and reverts a fault with one mechanism. `OpenFault` documents the methods. */
export interface OnMachine {
  prepare(): Promise<void>
  inject(): Promise<void>
  awaitEffect(deadlineMs: number): Promise<TimedProof>
  undo(): Promise<void>
  awaitUndone(deadlineMs: number): Promise<TimedProof>
}

export interface OnMachineOptions {
  id: string
  title: string
  undoAfterMs: number
  signal?: AbortSignal
}

/**
 * Creates the injector that runs a script from guest/faults/ on one machine, over a separate SSH
 * connection that no fault interrupts. Before any change, it uploads the files and starts the timer
 * that reverts the fault. Aborting stops the injection, but never a revert.
 */
export const onMachine = (
  machine: Machine,
  { files, prepares }: FaultFiles,
  { id, title, undoAfterMs, signal }: OnMachineOptions,
): OnMachine => {
  const abortOptions = signal ? { signal } : {}
  const renderAction = (action: string): string =>
    guestScript('faults/undo/run.sh', { dir: faultDir(id), action })

  const runScript = async (
    code: 'fault-preparation-failed' | 'fault-injection-failed',
    script: string,
    timeoutMs: number,
  ): Promise<void> => {
    try {
      await machine.sh(script, { timeoutMs, ...abortOptions })
    } catch (cause) {
      signal?.throwIfAborted()
      throw problemError(
        code,
        { fault: title, said: describeError(cause) },
        { machine: machine.name, cause },
      )
    }
  }

  const runPreparation = (script: string, timeoutMs = queryTimeoutMs): Promise<void> =>
    runScript('fault-preparation-failed', script, timeoutMs)

  const createQuery =
    (action: string, execOptions: { signal?: AbortSignal }) =>
    async (remainingMs: number): Promise<{ proven: boolean; says: string }> => {
      const result = await machine.sh(renderAction(action), {
        allowFailure: true,
        timeoutMs: Math.min(queryTimeoutMs, remainingMs),
        ...execOptions,
      })

      return {
        proven: result.exit === 0,
        says: lastLine(result.stdout) || lastLine(result.stderr) || `exit ${result.exit}`,
      }
    }

  return {
    prepare: async () => {
      await machine.write(files)

      if (prepares) {
        await runPreparation(armPreparationScript(id, prepareTimeoutMs + undoAfterMs))
        await runPreparation(renderAction('prepare'), prepareTimeoutMs)
      }

      await runPreparation(armScript(id, undoAfterMs))
      if (prepares) await runPreparation(disarmPreparationScript(id))
    },
    inject: () => runScript('fault-injection-failed', renderAction('inject'), 60_000),
    awaitEffect: (deadlineMs) =>
      waitForProof(deadlineMs, createQuery('effect', abortOptions), signal),
    undo: async () => {
      try {
        await machine.sh(renderAction('undo'), { timeoutMs: undoTimeoutMs })
      } catch (cause) {
        throw problemError(
          'fault-not-reverted',
          { fault: title, said: describeError(cause) },
          { machine: machine.name, cause },
        )
      }
    },
    awaitUndone: async (deadlineMs) => {
      const proof = await waitForProof(deadlineMs, createQuery('undone', {}))
      if (proof.proven) await machine.sh(forgetScript(id), { timeoutMs: queryTimeoutMs })
      return proof
    },
  }
}
