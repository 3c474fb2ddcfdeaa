// Names the applications that do not return after a restore. A backup has their objects, but not
// their volumes.

import { describeError } from '../../base/describe-error.js'
import { until } from '../../base/until.js'
import {
  getApplicationName,
  isFinished,
  isLongRunning,
  listVolumeClaims,
  type Pod,
} from '../../client/kubernetes-pod.js'
import { queryApiServer } from '../../drain/access.js'
import { describePodFailure, type PodFailure, trackStuckPods } from '../../drain/stuck-pods.js'
import { findLostVolumes, type LostVolume } from '../../features/addons/steps/restored-volumes.js'
import type { CheckResult } from '../../model/check.js'
import { problem } from '../../model/problem.js'
import { readPodFailures } from '../../observe/pod-failures.js'
import type { StepContext } from '../../steps/context.js'

const patienceMs = 60_000

const listPods = async (ctx: StepContext): Promise<Pod[]> => {
  const { items } = await queryApiServer(ctx, (client) => client.list<Pod>('/api/v1/pods'))
  return items.filter((pod) => !isFinished(pod) && !pod.metadata.deletionTimestamp)
}

const describeLoss = ({ claim, reason, startsEmpty }: LostVolume, pods: readonly Pod[]): string => {
  const users = pods.filter((pod) => listVolumeClaims(pod).includes(claim))
  const applications = [...new Set(users.map(getApplicationName))].join(', ')
  const loss = `the volume of the claim ${claim} ${reason}`
  if (!applications) return loss

  return `${applications} ${startsEmpty ? 'starts without its data' : 'cannot start'}: ${loss}`
}

/**
 * The pods that are not ready when waiting no longer helps. A pod has the status of the backup
 * until its kubelet reports, so a good result counts only if it is seen twice.
 */
const waitForPods = (ctx: StepContext, lost: readonly LostVolume[]): Promise<PodFailure[]> => {
  const findStuck = trackStuckPods()
  const isExpected = (pod: Pod): boolean =>
    isLongRunning(pod) && !lost.some(({ claim }) => listVolumeClaims(pod).includes(claim))
  let failures: PodFailure[] = []
  let wasSettled = false

  const poll = async (): Promise<PodFailure[] | undefined> => {
    const pods = (await listPods(ctx)).filter(isExpected)
    failures = await queryApiServer(ctx, (client) => readPodFailures(client, pods))

    const isSettled = findStuck(failures).length === failures.length
    if (isSettled && wasSettled) return failures

    wasSettled = isSettled
    return undefined
  }

  const waitsFor = (): string => `${failures[0]?.subject ?? 'the restored pods'} to be ready`
  return until(
    { waitsFor, everyMs: 2000, withinMs: patienceMs, signal: ctx.signal },
    poll,
    () => failures,
  )
}

const warnOfUnreadyApplications = ({ emit }: StepContext, failures: PodFailure[]): void => {
  const firstFailures = new Map(
    failures
      .toReversed()
      .map((failure) => [failure.pod && getApplicationName(failure.pod), failure]),
  )

  for (const [application, failure] of [...firstFailures].reverse()) {
    const text = `${application} has not returned: ${describePodFailure(failure)}`
    emit({ type: 'note', level: 'warning', text })
  }
}

/**
 * Returns a failed check for each volume that has lost its data. Other applications that are not
 * ready cause a warning, because they may be slow, or have been broken before the backup.
 */
export const checkRestoredApplications = async (
  ctx: StepContext,
  skippedMachines: readonly string[] = [],
  startedMs?: number,
): Promise<CheckResult[]> => {
  const check = { id: 'restore/volumes', claim: 'every local volume has its data' }
  const results: CheckResult[] = []

  try {
    const lost = await findLostVolumes(ctx, skippedMachines, startedMs)
    const pods = await listPods(ctx)
    for (const volume of lost) {
      const evidence = describeLoss(volume, pods)
      const loss = problem('volume-not-restored', { evidence })
      results.push({ ...check, verdict: 'False', evidence, problem: loss })
    }

    warnOfUnreadyApplications(ctx, await waitForPods(ctx, lost))
  } catch (error) {
    ctx.signal?.throwIfAborted()
    // The restore itself is complete, and must not be repeated for this.
    const text = `could not see whether all applications have returned: ${describeError(error)}`
    ctx.emit({ type: 'note', level: 'warning', text })
  }

  return results
}
