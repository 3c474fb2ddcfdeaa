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
const prepareMs = 180_000
/** Time limit for the revert. An etcd member that is replaced has to copy the store. */
const undoMs = 200_000
const queryTimeoutMs = 15_000

/** One fault on one machine. */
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
 * A fault that a script on the machine injects (guest/faults/), over a separate SSH connection that
 * no fault interrupts. Before any change, the files are stored on the machine and the timer that
 * reverts the fault is started. Aborting stops the injection, but never a revert.
 */
export const onMachine = (
  machine: Machine,
  { files, prepares }: FaultFiles,
  { id, title, undoAfterMs, signal }: OnMachineOptions,
): OnMachine => {
  const abort = signal ? { signal } : {}
  const run = (action: string): string =>
    guestScript('faults/undo/run.sh', { dir: faultDir(id), action })

  const act = async (
    code: 'fault-preparation-failed' | 'fault-injection-failed',
    script: string,
    timeoutMs: number,
  ): Promise<void> => {
    try {
      await machine.sh(script, { timeoutMs, ...abort })
    } catch (cause) {
      signal?.throwIfAborted()
      throw problemError(
        code,
        { fault: title, said: describeError(cause) },
        { machine: machine.name, cause },
      )
    }
  }

  const query =
    (action: string, own: { signal?: AbortSignal }) =>
    async (leftMs: number): Promise<{ proven: boolean; says: string }> => {
      const result = await machine.sh(run(action), {
        allowFailure: true,
        timeoutMs: Math.min(queryTimeoutMs, leftMs),
        ...own,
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
        await act(
          'fault-preparation-failed',
          armPreparationScript(id, prepareMs + undoAfterMs),
          queryTimeoutMs,
        )

        await act('fault-preparation-failed', run('prepare'), prepareMs)
      }

      await act('fault-preparation-failed', armScript(id, undoAfterMs), queryTimeoutMs)
      if (prepares) {
        await act('fault-preparation-failed', disarmPreparationScript(id), queryTimeoutMs)
      }
    },
    inject: () => act('fault-injection-failed', run('inject'), 60_000),
    awaitEffect: (deadlineMs) => waitForProof(deadlineMs, query('effect', abort), signal),
    undo: async () => {
      try {
        await machine.sh(run('undo'), { timeoutMs: undoMs })
      } catch (cause) {
        throw problemError(
          'fault-not-reverted',
          { fault: title, said: describeError(cause) },
          { machine: machine.name, cause },
        )
      }
    },
    awaitUndone: async (deadlineMs) => {
      const seen = await waitForProof(deadlineMs, query('undone', {}))
      if (seen.proven) await machine.sh(forgetScript(id), { timeoutMs: queryTimeoutMs })
      return seen
    },
  }
}
