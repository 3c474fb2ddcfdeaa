// Detects drift for the watcher: differences between a cluster and its file, found by planning an
// `apply` without running it.

import { readFile } from 'node:fs/promises'
import { discardError, fallBackTo } from '../../base/trace.js'
import { listPlannedSteps, type Plan } from '../../model/plan.js'
import type { Drift } from '../../model/snapshot.js'
import { parseLockOwner } from '../../run/lock-owner.js'
import { findTarget } from '../access/find-target.js'
import { previewChange } from '../change/path.js'
import { buildApplyProposal } from '../reconcile/apply.js'
import { getLockPath, type StateDir } from '../state/state.js'

/** Whether a local process is changing or drilling the cluster. Only reads the lock. */
export const isLockedLocally = async (
  cluster: string,
  { providerName }: StateDir,
): Promise<boolean> => {
  const owner = await readFile(getLockPath(cluster, providerName), 'utf8').then(
    parseLockOwner,
    fallBackTo(undefined),
  )

  // Signal 0 only tests whether the process exists. EPERM means that it belongs to another user.
  try {
    return owner !== undefined && process.kill(owner.pid, 0)
  } catch (error) {
    discardError(error)
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/**
 * Summarises the pending steps of a plan as drift. A failed health check (the step `claims/hold`)
 * is not drift. Returns undefined if part of the cluster could not be compared and the rest has no
 * differences.
 */
export const summariseDrift = (
  plan: Plan,
): Pick<Drift, 'steps' | 'edits' | 'first'> | undefined => {
  const steps = listPlannedSteps(plan)
  const pendingSteps = steps.filter(
    ({ id, state, unobserved }) => state !== 'done' && !unobserved && id !== 'claims/hold',
  )
  const isIncomplete = plan.leftOut || steps.some(({ unobserved }) => unobserved)
  if (pendingSteps.length === 0 && isIncomplete) return undefined

  const editKeys = steps.flatMap(({ machine, edits = [] }) =>
    edits.map((edit) => `${machine} ${edit.of}`),
  )

  return {
    steps: pendingSteps.length,
    edits: new Set(editKeys).size,
    first: pendingSteps.slice(0, 20).map(({ title, machine, reason }) => ({
      title,
      ...(machine ? { machine } : {}),
      ...(reason ? { reason } : {}),
    })),
  }
}

/**
 * Plans like `quorate plan`, but without its validations, which start processes and listeners on
 * hosts.
 */
export const findDrift = async (
  file: string | undefined,
  { providerName }: StateDir,
  signal: AbortSignal,
): Promise<ReturnType<typeof summariseDrift>> => {
  const emit = (): void => {}
  const target = await findTarget(file, emit, providerName)
  const { validate: _, ...proposal } = buildApplyProposal(
    { file, version: 'newer', leaving: 'any' },
    { addons: 'all' },
  )

  return summariseDrift(await previewChange(proposal, target, { emit, signal }))
}
