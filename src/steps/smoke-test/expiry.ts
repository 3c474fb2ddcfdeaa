// A baseline describes the cluster at one moment. Long after an interrupted test, whatever has
// broken since must not count against the change.

import { discardError } from '../../base/trace.js'
import { queryApiServer } from '../../drain/access.js'
import type { Fleet } from '../../machine/fleet.js'
import { ProblemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import type { StepContext } from '../context.js'
import { listTargetsUnreachedByAll } from './connections.js'
import type { NodeBaseline } from './regressions.js'
import { warnUntested } from './testability.js'

const lifetimeMinutes = 60

/** What a test has found broken did break with the change, so it counts for longer. */
const failedLifetimeHours = 24

const failureCodes: readonly string[] = [
  problemCodes['node-worse-with-programs'],
  problemCodes['applications-still-starting'],
]

/** The records of the running command. They do not expire, however long a drain takes. */
const ownRecords = new WeakMap<Fleet, Set<string>>()

export const writeRecord = async (
  ctx: StepContext,
  machine: string,
  path: string,
  record: object,
): Promise<void> => {
  const { fleet, signal } = ctx
  signal?.throwIfAborted()

  await fleet.machine(machine).write([{ path, content: JSON.stringify(record), mode: 0o600 }])
  ownRecords.set(fleet, (ownRecords.get(fleet) ?? new Set<string>()).add(`${machine}:${path}`))
}

/** Runs a test. If the node does not pass, `failedRecord` replaces the record at `path`. */
export const recordIfFailing = async <T>(
  ctx: StepContext,
  machine: string,
  path: string,
  failedRecord: object,
  test: () => Promise<T>,
): Promise<T> => {
  try {
    return await test()
  } catch (error) {
    if (error instanceof ProblemError && failureCodes.includes(error.problem.code)) {
      await writeRecord(ctx, machine, path, failedRecord).catch(discardError)
    }
    throw error
  }
}

/** Uses the age of the file, so that only the machine's clock matters. */
const isExpired = async (
  { fleet }: StepContext,
  machine: string,
  path: string,
  minutes: number,
): Promise<boolean> => {
  if (ownRecords.get(fleet)?.has(`${machine}:${path}`)) return false

  const { stdout } = await fleet.machine(machine).sh(`find ${path} -mmin +${minutes}`)
  return stdout.trim() === path
}

/**
 * What still holds of the baseline in the record at `path`. After it has expired, a new pod must
 * work as well as the probe pods do now.
 */
export const dropExpired = async (
  ctx: StepContext,
  machine: string,
  path: string,
  baseline: NodeBaseline,
): Promise<NodeBaseline> => {
  const minutes = baseline.hasFailed ? failedLifetimeHours * 60 : lifetimeMinutes
  if (!(await isExpired(ctx, machine, path, minutes))) return baseline

  const reason = baseline.hasFailed
    ? `its test failed more than ${failedLifetimeHours} hours ago`
    : `its test was interrupted more than ${lifetimeMinutes} minutes ago`
  warnUntested(ctx, machine, 'applications, image pulls and a reboot', reason)
  if (!baseline.unreached) return {}

  // The step that follows may be the one that brings the API back.
  const targets = await queryApiServer(
    ctx,
    (client) => listTargetsUnreachedByAll(client, ctx),
    (): string[] => [],
  )
  return { unreached: [...baseline.unreached, ...targets] }
}
