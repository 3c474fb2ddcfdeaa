import { describeError } from '../../../base/describe-error.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { lastLine } from '../../../machine/process.js'
import { problemError } from '../../../model/problem.js'
import type { TimedProof } from '../active-fault.js'
import type { FaultFiles } from './fault-files.js'
import { getFaultDir } from './names.js'
import { waitForProof } from './proofs.js'
import {
  renderArmPreparationScript,
  renderArmScript,
  renderDisarmPreparationScript,
  renderFaultCleanupScript,
} from './undo-timer.js'

/** Time limit for the preparation, which may restart etcd. */
const prepareTimeoutMs = 180_000
/** Time limit for the revert. It is long because a replaced etcd member must copy the database. */
const undoTimeoutMs = 200_000
const queryTimeoutMs = 15_000

/** Injects and reverts a fault with one mechanism. `OpenFault` documents the methods. */
export interface FaultInjector {
  prepare(): Promise<void>
  inject(): Promise<void>
  awaitEffect(deadlineMs: number): Promise<TimedProof>
  undo(): Promise<void>
  awaitUndone(deadlineMs: number): Promise<TimedProof>
}

export interface FaultInjectorOptions {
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
export const createScriptInjector = (
  machine: Machine,
  { files, prepares: hasPrepareAction }: FaultFiles,
  { id, title, undoAfterMs, signal }: FaultInjectorOptions,
): FaultInjector => {
  const abortOptions = signal ? { signal } : {}
  const renderAction = (action: string): string =>
    guestScript('faults/undo/run.sh', { dir: getFaultDir(id), action })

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

      // A separate revert timer covers the preparation. It is stopped only after the fault's timer
      // has started, so the machine recovers whenever quorate is killed.
      if (hasPrepareAction) {
        await runPreparation(renderArmPreparationScript(id, prepareTimeoutMs + undoAfterMs))
        await runPreparation(renderAction('prepare'), prepareTimeoutMs)
      }

      await runPreparation(renderArmScript(id, undoAfterMs))
      if (hasPrepareAction) await runPreparation(renderDisarmPreparationScript(id))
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
      if (proof.proven) {
        await machine.sh(renderFaultCleanupScript(id), { timeoutMs: queryTimeoutMs })
      }
      return proof
    },
  }
}
