// A baseline describes the cluster at one moment. Long after an interrupted test, whatever has
// broken since must not count against the change.

import { queryApiServer } from '../../drain/access.js'
import type { Fleet } from '../../machine/fleet.js'
import type { StepContext } from '../context.js'
import { listTargetsUnreachedByAll } from './connections.js'
import type { NodeBaseline } from './regressions.js'
import { warnUntested } from './testability.js'

const lifetimeMinutes = 60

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

/** Uses the age of the file, so that only the machine's clock matters. */
const isExpired = async (
  { fleet }: StepContext,
  machine: string,
  path: string,
): Promise<boolean> => {
  if (ownRecords.get(fleet)?.has(`${machine}:${path}`)) return false

  const { stdout } = await fleet.machine(machine).sh(`find ${path} -mmin +${lifetimeMinutes}`)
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
  if (!(await isExpired(ctx, machine, path))) return baseline

  const reason = `its test was interrupted more than ${lifetimeMinutes} minutes ago`
  warnUntested(ctx, machine, 'applications, image pulls and a reboot', reason)
  if (!baseline.unreached) return {}

  // The step that follows may be the one that brings the API back.
  const targets = await queryApiServer(
    ctx,
    (client) => listTargetsUnreachedByAll(client, ctx.cluster),
    (): string[] => [],
  )
  return { unreached: [...baseline.unreached, ...targets] }
}
