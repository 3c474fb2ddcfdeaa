import { until } from '../../base/until.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../../drain/access.js'
import { corednsName, getApplicationName, isFinished, type Pod } from '../../drain/pods.js'
import { problemError } from '../../model/problem.js'

/** Time limit for the replacement of one replica. */
export const replicaTimeoutMs = 180_000

export interface Deployment extends KubernetesObject {
  spec: {
    replicas: number
    paused?: boolean
    template: {
      metadata: { labels?: Record<string, string>; annotations?: Record<string, string> }
      spec: NonNullable<Pod['spec']>
    }
  }
  status: {
    observedGeneration?: number
    replicas?: number
    updatedReplicas?: number
    readyReplicas?: number
    conditions?: { reason?: string }[]
  }
}

export const findCorednsDeployment = (client: NodeClient): Promise<Deployment | undefined> =>
  client.find<Deployment>('/apis/apps/v1/namespaces/kube-system/deployments/coredns')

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
export const hasOutdatedPods = ({ metadata, spec, status }: Deployment): boolean => {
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
export const isRollingOut = (deployment: Deployment): boolean => {
  const { readyReplicas = 0, conditions = [] } = deployment.status
  const isProgressing = conditions.some(({ reason }) => reason === 'ReplicaSetUpdated')

  return hasOutdatedPods(deployment) || (isProgressing && readyReplicas < deployment.spec.replicas)
}

/**
 * Waits until the CoreDNS Deployment satisfies `isReached`. The timeout starts again with every
 * updated replica. Throws coredns-not-updated.
 */
export const waitForCorednsDeployment = async (
  access: ApiAccess,
  isReached: (deployment: Deployment) => boolean,
): Promise<void> => {
  const retryOptions = {
    everyMs: 500,
    withinMs: replicaTimeoutMs,
    signal: access.signal,
    clock: access.clock,
  }

  let maxUpdatedReplicas = 0

  const poll = async (): Promise<'reached' | 'progress' | undefined> => {
    const deployment = await queryApiServer(access, findCorednsDeployment)
    if (!deployment) return undefined
    if (deployment.status.observedGeneration !== deployment.metadata.generation) return undefined
    if (isReached(deployment)) return 'reached'

    const { updatedReplicas = 0 } = deployment.status
    if (updatedReplicas <= maxUpdatedReplicas) return undefined

    maxUpdatedReplicas = updatedReplicas
    return 'progress'
  }

  const throwTimeout = (): never => {
    throw problemError('coredns-not-updated', { seconds: replicaTimeoutMs / 1000 })
  }

  let state = 'progress'
  while (state === 'progress') state = await until(retryOptions, poll, throwTimeout)
}
