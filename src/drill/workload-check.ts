// A power loss terminates the pods of every application on the machine, whether or not it is
// probed. The next one must wait until they are back, or it could take their last replica.

import { monotonicMs } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { groupBy } from '../base/group-by.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { Node } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  isPodTerminating,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { CheckResult } from '../model/check.js'
import type { DrillEnvironment } from './environment.js'
import { plural } from './report/format.js'
import { pollChecks, toCheckResult } from './simple-checks.js'

export interface Replica {
  name: string
  workload: string
  isReady: boolean
  containerIds: string
  /** Of its node. */
  bootId: string | undefined
}

/** Long, because each attempt lists all pods. */
const pollIntervalMs = 3000

const readReplicas = async (client: KubernetesClient): Promise<Replica[]> => {
  const deadlineMs = 10_000
  const { items: nodes } = await client.list<Node>('/api/v1/nodes', { deadlineMs })
  const bootIds = new Map(
    nodes.map(({ metadata, status }) => [metadata.name, status?.nodeInfo?.bootID]),
  )

  const toReplica = (pod: Pod): Replica | undefined => {
    if (isPodTerminating(pod) || pod.metadata.namespace?.startsWith('quorate-drill'))
      return undefined

    return {
      name: podName(pod),
      workload: getApplicationName(pod),
      isReady: isReady(pod),
      containerIds: (pod.status?.containerStatuses ?? [])
        .map(({ containerID }) => containerID)
        .join(),
      bootId: bootIds.get(pod.spec?.nodeName ?? ''),
    }
  }

  const fieldSelector = 'spec.restartPolicy=Always,status.phase!=Succeeded,status.phase!=Failed'
  const { items } = await client.list<Replica | undefined>('/api/v1/pods', {
    deadlineMs,
    fieldSelector,
    transform: toReplica,
  })

  return items.filter((replica) => replica !== undefined)
}

/**
 * The pods that keep a workload from having as many ready replicas as before. What was broken
 * before, or has been scaled down, does not count.
 */
export const listMissingReplicas = (
  before: readonly Replica[],
  now: readonly Replica[],
): string[] => {
  const previousPods = new Map(before.map((replica) => [replica.name, replica]))
  const readyBefore = groupBy(
    before.filter((replica) => replica.isReady),
    ({ workload }) => workload,
  )

  // After a quick reboot, a pod keeps its previous status until the kubelet has updated it.
  const isOutdated = ({ name, bootId, containerIds }: Replica): boolean => {
    const previous = previousPods.get(name)
    return previous?.containerIds === containerIds && previous.bootId !== bootId
  }

  return [...groupBy(now, ({ workload }) => workload)].flatMap(([workload, replicas]) => {
    const unready = replicas.filter((replica) => !replica.isReady || isOutdated(replica))
    const hasRecovered =
      replicas.length - unready.length >= (readyBefore.get(workload)?.length ?? 0)

    return hasRecovered ? [] : unready.map(({ name }) => name)
  })
}

/** Adds the check `workloads/recovered`, which compares with the last time that it passed. */
export const withWorkloadCheck = (
  environment: DrillEnvironment,
  client: KubernetesClient,
): DrillEnvironment => {
  const check = { id: 'workloads/recovered', claim: 'every workload has its ready replicas back' }
  let baseline: Replica[] = []

  const checkWorkloads = async (): Promise<CheckResult[]> => {
    try {
      const replicas = await readReplicas(client)
      const failures = listMissingReplicas(baseline, replicas).map(
        (name) => `pod ${name} is not ready`,
      )
      if (failures.length === 0) baseline = replicas

      return [toCheckResult({ ...check, evidence: plural(replicas.length, 'pod') }, failures)]
    } catch (error) {
      return [{ ...check, verdict: 'Unknown', evidence: describeError(error) }]
    }
  }

  const waitForWorkloads = pollChecks(checkWorkloads, pollIntervalMs)

  return {
    ...environment,
    check: async (only) => [
      ...(await environment.check(only)),
      ...(only ? [] : await checkWorkloads()),
    ],
    waitForChecks: async (deadlineMs, signal, tolerated) => {
      const endMs = monotonicMs() + deadlineMs
      const cluster = await environment.waitForChecks(deadlineMs, signal, tolerated)
      const workloads = await waitForWorkloads(endMs - monotonicMs(), signal, tolerated)

      return { ok: cluster.ok && workloads.ok, results: [...cluster.results, ...workloads.results] }
    },
  }
}
