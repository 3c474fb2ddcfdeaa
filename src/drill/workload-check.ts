// A fault can take the pods of any application, whether or not it is probed. The cluster has not
// recovered until they are back, and the next fault could take their last replica.

import { monotonicMs } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { discardError } from '../base/trace.js'
import { ApiError, type KubernetesClient } from '../client/kubernetes.js'
import type { DaemonSet, Deployment } from '../client/kubernetes-controller.js'
import type { Node } from '../client/kubernetes-node.js'
import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  getApplicationRef,
  isMirrorPod,
  isPodTerminating,
  type Pod,
  podName,
} from '../client/kubernetes-pod.js'
import type { CheckResult } from '../model/check.js'
import type { DrillEnvironment } from './environment.js'
import {
  listMissingReplicas,
  type NodeState,
  type Replica,
  type WorkloadSnapshot,
} from './missing-replicas.js'
import { plural } from './report/format.js'
import { pollChecks, toCheckResult } from './simple-checks.js'

/** Long, because each attempt lists all pods. */
const pollIntervalMs = 3000
const deadlineMs = 10_000

const toNodeState = ({ status }: Node): NodeState => ({
  bootId: status?.nodeInfo?.bootID,
  readyChangedAt: status?.conditions?.find(({ type }) => type === 'Ready')?.lastTransitionTime,
})

const toReplica = (pod: Pod): Replica | undefined => {
  const { namespace } = pod.metadata
  if (isPodTerminating(pod) || namespace?.startsWith('quorate-drill')) return undefined

  return {
    name: podName(pod),
    workload: getApplicationName(pod),
    owner: getApplicationRef(pod),
    isReady: isReady(pod),
    containerIds: (pod.status?.containerStatuses ?? [])
      .map(({ containerID }) => containerID)
      .join(),
    node: pod.spec?.nodeName ?? '',
  }
}

/** The status of such a pod can lag by a minute. With SSH, other checks ask its component. */
const isComponentPod = (pod: Pod): boolean =>
  isMirrorPod(pod) && pod.metadata.namespace === 'kube-system'

const readSnapshot = async (
  client: KubernetesClient,
  includesComponents: boolean,
): Promise<WorkloadSnapshot> => {
  const { items: nodes } = await client.list<Node>('/api/v1/nodes', { deadlineMs })

  const fieldSelector = 'spec.restartPolicy=Always,status.phase!=Succeeded,status.phase!=Failed'
  const { items } = await client.list<Replica | undefined>('/api/v1/pods', {
    deadlineMs,
    fieldSelector,
    transform: (pod: Pod) =>
      includesComponents || !isComponentPod(pod) ? toReplica(pod) : undefined,
  })

  return {
    replicas: items.filter((replica) => replica !== undefined),
    nodes: new Map(nodes.map((node) => [node.metadata.name, toNodeState(node)])),
  }
}

/** Uses `list`, because examples/drill/role.yaml does not grant `get`. */
const readWantedReplicas = async (
  client: KubernetesClient,
  reference: KubernetesObject,
): Promise<number | undefined> => {
  if (reference.kind === 'Pod') return undefined

  try {
    const path = await client.getObjectPath(reference, { deadlineMs })
    const { items } = await client.list<
      Pick<Deployment, 'metadata' | 'spec'> & Pick<DaemonSet, 'status'>
    >(path.slice(0, path.lastIndexOf('/')), {
      deadlineMs,
      fieldSelector: `metadata.name=${reference.metadata.name}`,
    })

    const [owner] = items
    if (!owner || owner.metadata.deletionTimestamp) return 0

    // In a custom resource, the field can have any type.
    const replicas = owner.spec?.replicas
    return typeof replicas === 'number' ? replicas : owner.status?.desiredNumberScheduled
  } catch (error) {
    if (!(error instanceof ApiError) || ![403, 404].includes(error.status)) throw error

    discardError(error)
    return error.status === 404 ? 0 : undefined
  }
}

/** Adds the check `workloads/recovered`, which compares with the last time that it passed. */
export const withWorkloadCheck = (
  environment: DrillEnvironment,
  client: KubernetesClient,
): DrillEnvironment => {
  const check = { id: 'workloads/recovered', claim: 'every workload has its ready replicas back' }
  const isApiOnly = environment.cluster.observed?.apiOnly === true
  let baseline: WorkloadSnapshot = { replicas: [], nodes: new Map() }

  const checkWorkloads = async (): Promise<CheckResult[]> => {
    try {
      const snapshot = await readSnapshot(client, isApiOnly)
      const failures = await listMissingReplicas(baseline, snapshot, (owner) =>
        readWantedReplicas(client, owner),
      )
      if (failures.length === 0) baseline = snapshot

      const evidence = plural(snapshot.replicas.length, 'pod')
      return [toCheckResult({ ...check, evidence }, failures)]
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
    waitForChecks: async (withinMs, signal, tolerated) => {
      const endMs = monotonicMs() + withinMs
      const cluster = await environment.waitForChecks(withinMs, signal, tolerated)
      const workloads = await waitForWorkloads(endMs - monotonicMs(), signal, tolerated)

      return { ok: cluster.ok && workloads.ok, results: [...cluster.results, ...workloads.results] }
    },
  }
}
