import { until } from '../../base/until.js'
import type { Deployment } from '../../client/kubernetes-controller.js'
import type { LiveObject } from '../../client/kubernetes-object.js'
import { getApplicationName, isFinished, type Pod } from '../../client/kubernetes-pod.js'
import type { PodTemplateSpec } from '../../client/kubernetes-pod-spec.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../../drain/access.js'
import { corednsName } from '../../drain/pods.js'
import { problemError } from '../../model/problem.js'
import { readFailuresAt } from '../../observe/pod-failures.js'
import { monitorPods } from '../../observe/pod-monitor.js'

/** Time limit for the replacement of one replica. */
const replicaTimeoutMs = 180_000

const deploymentPath = '/apis/apps/v1/namespaces/kube-system/deployments/coredns'

export type CorednsDeployment = LiveObject<Deployment, 'replicas'> & {
  spec: { template: Required<PodTemplateSpec> }
}

export const findCorednsDeployment = (client: NodeClient): Promise<CorednsDeployment | undefined> =>
  client.find<CorednsDeployment>(deploymentPath)

export const isCorednsPod = (pod: Pod): boolean =>
  getApplicationName(pod) === corednsName && !isFinished(pod)

/** Lists the CoreDNS pods, including those that are terminating. */
export const listCorednsPods = async (client: NodeClient): Promise<Pod[]> => {
  const { items } = await client.list<Pod>('/api/v1/namespaces/kube-system/pods', {
    labelSelector: 'k8s-app=kube-dns',
  })
  return items.filter(isCorednsPod)
}

/** Whether the Deployment still has to replace pods of a previous template. */
export const hasOutdatedPods = ({ metadata, spec, status }: CorednsDeployment): boolean => {
  if (spec.paused) return false

  return (
    status.observedGeneration !== metadata.generation ||
    (status.replicas ?? 0) > (status.updatedReplicas ?? 0)
  )
}

/**
 * Whether a rollout is in progress. This includes the startup of the last new pod, but not a
 * replica that fails long after a rollout.
 */
export const isRollingOut = (deployment: CorednsDeployment): boolean => {
  const { readyReplicas = 0, conditions = [] } = deployment.status
  const isProgressing = conditions.some(({ reason }) => reason === 'ReplicaSetUpdated')

  return hasOutdatedPods(deployment) || (isProgressing && readyReplicas < deployment.spec.replicas)
}

/** Polls `isReached`. Throws coredns-not-updated at the timeout, or when a new pod is stuck. */
export const waitForCoredns = async (
  access: ApiAccess,
  isReached: (extendDeadline: () => void) => Promise<boolean>,
): Promise<void> => {
  const monitor = monitorPods(access)

  const giveUp = (): never => {
    const reason = monitor.describe() || 'the previous pods are not replaced'
    throw problemError('coredns-not-updated', { seconds: monitor.getElapsedSeconds(), reason })
  }

  const poll = async (extendDeadline: () => void): Promise<true | undefined> => {
    if (await isReached(extendDeadline)) return true

    const stuck = await monitor.findStuck((client) => readFailuresAt(client, deploymentPath))
    return stuck.length > 0 ? giveUp() : undefined
  }

  const { signal, clock } = access
  const waitsFor = (): string => monitor.explain(`${corednsName} to replace its pods`)
  await until({ waitsFor, everyMs: 300, withinMs: replicaTimeoutMs, signal, clock }, poll, giveUp)
}

/**
 * Waits until the CoreDNS Deployment satisfies `isReached`. The timeout starts again with every
 * updated replica. Throws coredns-not-updated.
 */
export const waitForCorednsDeployment = async (
  access: ApiAccess,
  isReached: (deployment: CorednsDeployment) => boolean,
): Promise<void> => {
  let maxUpdatedReplicas = 0

  await waitForCoredns(access, async (extendDeadline) => {
    const deployment = await queryApiServer(access, findCorednsDeployment)
    if (!deployment) return false
    if (deployment.status.observedGeneration !== deployment.metadata.generation) return false

    const { updatedReplicas = 0 } = deployment.status
    if (updatedReplicas > maxUpdatedReplicas) extendDeadline()
    maxUpdatedReplicas = Math.max(maxUpdatedReplicas, updatedReplicas)

    return isReached(deployment)
  })
}

/**
 * For simulations that limit the replicas on each node themselves. The constraints would count the
 * replicas that are being replaced.
 */
export const withoutSpreadConstraints = (pod: Pod): Pod => ({
  ...pod,
  spec: { ...pod.spec, topologySpreadConstraints: [] },
})
