import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../drain/access.js'
import { getUnreadyReason } from '../features/addons/observe.js'
import { problemError } from '../model/problem.js'
import { toNodeFacts } from '../observe/objects.js'
import type { ObjectReview } from './edits/managed-objects.js'
import { findMismatchedField } from './mismatched-field.js'

interface Workload extends KubernetesObject {
  spec?: { template?: unknown }
  status?: { readyReplicas?: number; updatedNumberScheduled?: number; numberUnavailable?: number }
}

const daemonSetPath = '/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy'
/** How long the rollout may take on one node, which may have to pull the image. */
const stallTimeoutMs = 120_000

const getPodTemplate = (object: Workload | undefined): unknown => object?.spec?.template

/** Whether applying a workload replaces ready pods, because its pod template changes. */
export const replacesServingPods = ({ live, applied, desired, written }: ObjectReview): boolean => {
  const readyReplicas = (live as Workload | undefined)?.status?.readyReplicas
  if (!readyReplicas) return false

  const changedField = findMismatchedField(getPodTemplate(live), getPodTemplate(applied))
  if (changedField !== undefined) return true

  const removedField = findMismatchedField(getPodTemplate(desired), getPodTemplate(written))
  return removedField !== undefined
}

/**
 * Waits for the kube-proxy rollout if a Deployment is about to replace ready pods. A node without a
 * running kube-proxy would keep the addresses of the old pods in its rules. A rollout that is only
 * held up by nodes that are down is tolerated. Throws kube-proxy-not-running.
 */
export const waitForKubeProxy = async (
  access: ApiAccess<KubernetesClient>,
  reviews: readonly ObjectReview[],
): Promise<void> => {
  if (!reviews.some(replacesServingPods)) return

  const retryOptions = {
    everyMs: 500,
    withinMs: stallTimeoutMs,
    signal: access.signal,
    clock: access.clock,
  }
  let daemonSet: Workload | undefined
  let updatedCount = -1

  const poll = async (): Promise<'complete' | 'progress' | undefined> => {
    daemonSet = await queryApiServer(access, (client) => client.find<Workload>(daemonSetPath))
    if (!daemonSet || getUnreadyReason(daemonSet) === undefined) return 'complete'

    const previousCount = updatedCount
    updatedCount = daemonSet.status?.updatedNumberScheduled ?? 0
    return updatedCount === previousCount ? undefined : 'progress'
  }

  let state = 'progress'
  while (state === 'progress') {
    state = await until<string>(retryOptions, poll, () => 'stalled')
  }
  if (state === 'complete') return

  const { items: nodes } = await queryApiServer(access, (client) => client.list('/api/v1/nodes'))
  const unreadyNodeCount = nodes.filter((node) => !toNodeFacts(node).ready).length
  const unavailablePodCount = daemonSet?.status?.numberUnavailable ?? 0
  if (unavailablePodCount > unreadyNodeCount) {
    throw problemError('kube-proxy-not-running', { seconds: stallTimeoutMs / 1000 })
  }
}
