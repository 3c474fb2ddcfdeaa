// The application part of a node's smoke test.

import { describeError } from '../../base/describe-error.js'
import { ProblemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import type { Application } from '../applications/baseline.js'
import { describeDegradation } from '../applications/degraded.js'
import { warnAboutPreemptions, warnAboutUnplaced } from '../applications/guard.js'
import { readApplicationRecord, writeApplicationRecord } from '../applications/record.js'
import {
  buildStartingError,
  type Recovery,
  type RecoveryOptions,
  waitForApplications,
} from '../applications/recovery.js'
import type { StepContext } from '../context.js'

/**
 * Waits for the node's applications to be ready again, and describes those that are not. A slow
 * start is no regression: it throws applications-still-starting, and the test stays pending.
 */
export const findApplicationRegressions = async (
  ctx: StepContext,
  machine: string,
  { applications = [] }: { applications?: Application[] | undefined },
  options: RecoveryOptions = {},
): Promise<string[]> => {
  if (ctx.acceptLoss || applications.length === 0) return []

  let recovery: Recovery
  try {
    recovery = await waitForApplications(ctx, machine, applications, options)
  } catch (error) {
    ctx.signal?.throwIfAborted()
    return [`the API does not respond: ${describeError(error)}`]
  }

  if (recovery.outcome === 'failed') return recovery.degraded.map(describeDegradation)
  if (recovery.outcome === 'starting') {
    // The plan of the next run must not refuse the other nodes because of these pods.
    const starting = recovery.degraded.map(({ application }) => application)
    await writeApplicationRecord(ctx, machine, starting)
    throw buildStartingError(machine, recovery)
  }

  warnAboutUnplaced(ctx, machine, recovery.degraded)
  await warnAboutPreemptions(ctx, machine, applications)

  const record = await readApplicationRecord(ctx, machine)
  const names = applications.map(({ name }) => name)
  const isSettled = record?.applications.every(({ name }) => names.includes(name))
  if (isSettled) await writeApplicationRecord(ctx, machine, [])

  return []
}

/** For the test after a rollback, whose own error a slow application must not replace. */
export const warnIfStarting =
  ({ emit }: StepContext) =>
  (error: unknown): string[] => {
    if (!(error instanceof ProblemError)) throw error
    if (error.problem.code !== problemCodes['applications-still-starting']) throw error

    emit({ type: 'note', level: 'warning', text: `still starting: ${error.problem.data.reason}` })
    return []
  }
