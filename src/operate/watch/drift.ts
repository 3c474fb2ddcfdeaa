import { readFile } from 'node:fs/promises'
import { discardError, fallBackTo } from '../../base/trace.js'
import { allSteps, type Plan } from '../../model/plan.js'
import type { Drift } from '../../model/snapshot.js'
import { parseOwner } from '../../run/lock-owner.js'
import { findTarget } from '../access/target.js'
import { preview } from '../change/path.js'
import { proposalToApply } from '../reconcile/apply.js'
import { lockOf, type StateDir } from '../state/state.js'

/** Whether a process of this computer changes or drills the cluster. Does not touch its lock. */
export const isChanging = async (cluster: string, { place }: StateDir): Promise<boolean> => {
  const owner = await readFile(lockOf(cluster, place), 'utf8').then(
    parseOwner,
    fallBackTo(undefined),
  )

  try {
    return owner !== undefined && process.kill(owner.pid, 0)
  } catch (error) {
    discardError(error)
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/**
 * Undefined if a part of the cluster could not be compared and the rest has no difference. A check
 * that fails is no drift.
 */
export const driftIn = (plan: Plan): Pick<Drift, 'steps' | 'edits' | 'first'> | undefined => {
  const all = allSteps(plan)
  const open = all.filter(
    ({ id, state, unobserved }) => state !== 'done' && !unobserved && id !== 'claims/hold',
  )
  if (open.length === 0 && (plan.leftOut || all.some(({ unobserved }) => unobserved))) {
    return undefined
  }

  return {
    steps: open.length,
    edits: new Set(
      all.flatMap(({ machine, edits = [] }) => edits.map(({ of }) => `${machine} ${of}`)),
    ).size,
    first: open.slice(0, 20).map(({ title, machine, reason }) => ({
      title,
      ...(machine ? { machine } : {}),
      ...(reason ? { reason } : {}),
    })),
  }
}

/**
 * Plans like `quorate plan`, but without its examinations, which start programs and listeners on
 * hosts.
 */
export const findDrift = async (
  file: string | undefined,
  { place }: StateDir,
  signal: AbortSignal,
): Promise<ReturnType<typeof driftIn>> => {
  const emit = (): void => {}
  const target = await findTarget(file, emit, place)
  const { validate: _, ...proposal } = proposalToApply(
    { file, version: 'newer', leaving: 'any' },
    { addons: 'all' },
  )

  return driftIn(await preview(proposal, target, { emit, signal }))
}
