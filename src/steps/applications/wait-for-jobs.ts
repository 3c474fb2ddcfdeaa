import { realClock } from '../../base/clock.js'
import { until } from '../../base/until.js'
import { getApplicationName, isFinished, type Pod } from '../../client/kubernetes-pod.js'
import { type ApiAccess, queryApiServer } from '../../drain/access.js'
import { listPodsOnNode } from '../../drain/pods.js'
import { problemError } from '../../model/problem.js'

const jobTimeoutMs = 600_000

export const listJobNames = (pods: readonly Pod[]): string[] => [
  ...new Set(pods.map(getApplicationName)),
]

/** Waits until the pods of Jobs without a retry have finished. Throws drain-timed-out. */
export const waitForJobs = async (
  access: ApiAccess,
  node: string,
  pods: readonly Pod[],
  { startedMs, deadlineMs }: { startedMs: number; deadlineMs: number },
): Promise<void> => {
  const { signal, clock = realClock } = access
  const uids = new Set(pods.map(({ metadata }) => metadata.uid))
  const endMs = Math.min(startedMs + jobTimeoutMs, deadlineMs)
  let runningPods = pods

  const haveFinished = async (): Promise<true | undefined> => {
    const nodePods = await queryApiServer(access, (client) => listPodsOnNode(client, node))
    runningPods = nodePods.filter((pod) => uids.has(pod.metadata.uid) && !isFinished(pod))

    return runningPods.length === 0 || undefined
  }

  const waitsFor = (): string =>
    `${listJobNames(runningPods).join(', ')} to finish (no retry is left; --accept-loss ends it)`

  const withinMs = endMs - clock.nowMs()
  await until({ waitsFor, everyMs: 1000, withinMs, signal, clock }, haveFinished, () => {
    const seconds = Math.round((endMs - startedMs) / 1000)
    throw problemError('drain-timed-out', { node, seconds, reason: waitsFor() }, { machine: node })
  })
}
