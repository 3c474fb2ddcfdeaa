import type { KubernetesClient } from '../../client/kubernetes.js'
import { queryApiServer } from '../../drain/access.js'
import type { Effects } from '../../model/plan.js'
import { corednsObjects } from '../../render/coredns.js'
import { clusterSet, declareClusterObjects } from '../cluster.js'
import type { StepContext } from '../context.js'
import { type ObjectReview, reviewObjects, seenOf } from '../edits/managed-objects.js'
import { nameOf } from '../edits/object-record.js'
import { type Deployment, findDeployment, waitForDeployment } from './deployment.js'
import { findPreemptionLosses } from './preemption.js'

const isComplete = ({
  metadata: { generation },
  spec: { replicas },
  status,
}: Deployment): boolean =>
  status.observedGeneration === generation &&
  [status.replicas, status.updatedReplicas, status.readyReplicas].every(
    (count) => count === replicas,
  )

/** The version with which the pods of CoreDNS were declared, and whether all of them run it. */
export const observeCoredns = async (
  ctx: StepContext,
): Promise<{ version: string; complete: boolean }> => {
  const found = await queryApiServer(ctx, findDeployment)
  return {
    version: found?.spec.template.metadata.annotations?.['quorate.dev/version'] ?? '',
    complete: found !== undefined && isComplete(found),
  }
}

const reviewCoredns = (ctx: StepContext, client: KubernetesClient): Promise<ObjectReview[]> => {
  const set = clusterSet(ctx)
  const names = corednsObjects(ctx.cluster).map(nameOf)
  return reviewObjects(ctx, client, {
    ...set,
    objects: set.objects.filter((object) => names.includes(nameOf(object))),
  })
}

/** The differences, edits and losses of an update of CoreDNS alone. */
export const corednsEffects = (ctx: StepContext): Promise<Effects> =>
  queryApiServer(ctx, async (client) => {
    const reviews = await reviewCoredns(ctx, client)
    const { differences = [], edits = [] } = await seenOf(client, reviews)
    return { differences, edits, losses: await findPreemptionLosses(ctx, reviews) }
  })

/**
 * Declares only CoreDNS, and waits until its Deployment has replaced one pod after another. Throws
 * coredns-not-updated.
 */
export const replaceCoredns = async (ctx: StepContext): Promise<void> => {
  const reviews = await queryApiServer(ctx, (client) => reviewCoredns(ctx, client))
  await declareClusterObjects(ctx, reviews)
  await waitForDeployment(ctx, isComplete)
}
