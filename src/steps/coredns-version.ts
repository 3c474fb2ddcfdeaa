import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { askApiServer } from '../drain/access.js'
import type { Effects } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { corednsObjects } from '../render/coredns.js'
import { clusterSet, declareClusterObjects } from './cluster.js'
import type { StepContext } from './context.js'
import { type ObjectReview, reviewObjects, seenOf } from './edits/managed-objects.js'
import { nameOf } from './edits/object-record.js'

const path = '/apis/apps/v1/namespaces/kube-system/deployments/coredns'
const patienceMs = 180_000

interface Deployment extends KubernetesObject {
  spec: { replicas: number; template: { metadata: { annotations?: Record<string, string> } } }
  status: { observedGeneration?: number; replicas?: number; updatedReplicas?: number; availableReplicas?: number }
}

const read = (ctx: StepContext): Promise<Deployment | undefined> => askApiServer(ctx, (client) => client.find<Deployment>(path))

const isComplete = ({ metadata: { generation }, spec: { replicas }, status }: Deployment): boolean =>
  status.observedGeneration === generation &&
  [status.replicas, status.updatedReplicas, status.availableReplicas].every((count) => count === replicas)

/** The version with which the pods of CoreDNS were declared, and whether all of them run it. */
export const observeCoredns = async (ctx: StepContext): Promise<{ version: string; complete: boolean }> => {
  const found = await read(ctx)
  return {
    version: found?.spec.template.metadata.annotations?.['quorate.dev/version'] ?? '',
    complete: found !== undefined && isComplete(found),
  }
}

const reviewCoredns = (ctx: StepContext, client: KubernetesClient): Promise<ObjectReview[]> => {
  const set = clusterSet(ctx)
  const names = corednsObjects(ctx.cluster).map(nameOf)
  return reviewObjects(ctx, client, { ...set, objects: set.objects.filter((object) => names.includes(nameOf(object))) })
}

/** The differences and edits of an update of CoreDNS alone. */
export const corednsEffects = (ctx: StepContext): Promise<Effects> =>
  askApiServer(ctx, async (client) => {
    const { differences = [], edits = [] } = await seenOf(client, await reviewCoredns(ctx, client))
    return { differences, edits }
  })

/** Declares only CoreDNS, and waits until its Deployment has replaced one pod after another. Throws coredns-not-updated. */
export const replaceCoredns = async (ctx: StepContext): Promise<void> => {
  const reviews = await askApiServer(ctx, (client) => reviewCoredns(ctx, client))
  await declareClusterObjects(ctx, reviews)
  await until(
    { everyMs: 1000, withinMs: patienceMs, signal: ctx.signal },
    async () => ((await observeCoredns(ctx)).complete ? true : undefined),
    () => {
      throw problemError('coredns-not-updated', { seconds: patienceMs / 1000 })
    },
  )
}
