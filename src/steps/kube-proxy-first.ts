import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../drain/access.js'
import { unreadyReason } from '../features/addons/observe.js'
import { problemError } from '../model/problem.js'
import { nodeFactsOf } from '../observe/objects.js'
import { firstMissing } from './as-declared.js'
import type { ObjectReview } from './edits/managed-objects.js'

interface Workload extends KubernetesObject {
  spec?: { template?: unknown }
  status?: { readyReplicas?: number; updatedNumberScheduled?: number; numberUnavailable?: number }
}

const path = '/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy'
/** The time for one node, which may have to pull the image. */
const stallMs = 120_000

const templateOf = (object: Workload | undefined): unknown => object?.spec?.template

/** The template of a Deployment that serves gets a value, or loses one. */
export const replacesServingPods = ({ live, applied, desired, written }: ObjectReview): boolean =>
  Boolean((live as Workload | undefined)?.status?.readyReplicas) &&
  (firstMissing(templateOf(live), templateOf(applied)) ??
    firstMissing(templateOf(desired), templateOf(written))) !== undefined

/**
 * Waits for the rollout of kube-proxy, if a Deployment is about to replace pods that serve. A node
 * without a running kube-proxy keeps the addresses of the previous pods in its rules. A rollout
 * that only waits for nodes that are down is no obstacle. Throws kube-proxy-not-running.
 */
export const waitForKubeProxy = async (
  access: ApiAccess<KubernetesClient>,
  reviews: readonly ObjectReview[],
): Promise<void> => {
  if (!reviews.some(replacesServingPods)) return

  const patience = { everyMs: 500, withinMs: stallMs, signal: access.signal, clock: access.clock }
  let seen: Workload | undefined
  let updated = -1

  const look = async (): Promise<'complete' | 'progress' | undefined> => {
    seen = await queryApiServer(access, (client) => client.find<Workload>(path))
    if (!seen || unreadyReason(seen) === undefined) return 'complete'

    const before = updated
    updated = seen.status?.updatedNumberScheduled ?? 0
    return updated === before ? undefined : 'progress'
  }

  let state: string
  do state = await until<string>(patience, look, () => 'stalled')
  while (state === 'progress')
  if (state === 'complete') return

  const { items } = await queryApiServer(access, (client) => client.list('/api/v1/nodes'))
  if (
    (seen?.status?.numberUnavailable ?? 0) > items.filter((node) => !nodeFactsOf(node).ready).length
  ) {
    throw problemError('kube-proxy-not-running', { seconds: stallMs / 1000 })
  }
}
