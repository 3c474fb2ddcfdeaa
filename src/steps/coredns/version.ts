// Updates only CoreDNS, and leaves the other objects that quorate manages unchanged.

import type { KubernetesClient } from '../../client/kubernetes.js'
import { queryApiServer } from '../../drain/access.js'
import type { Effects } from '../../model/plan.js'
import { corednsObjects } from '../../render/coredns.js'
import { buildClusterObjectSet, declareClusterObjects } from '../cluster-objects.js'
import type { StepContext } from '../context.js'
import {
  type ObjectReview,
  observeReviewedObjects,
  reviewObjects,
} from '../edits/managed-objects.js'
import { formatObjectName } from '../edits/object-record.js'
import {
  type CorednsDeployment,
  findCorednsDeployment,
  waitForCorednsDeployment,
} from './deployment.js'
import { findPreemptionLosses } from './preemption.js'

const isRolloutComplete = ({ metadata, spec, status }: CorednsDeployment): boolean => {
  if (status.observedGeneration !== metadata.generation) return false

  const counts = [status.replicas, status.updatedReplicas, status.readyReplicas]
  return counts.every((count) => count === spec.replicas)
}

/** Reads the CoreDNS version in the Deployment, and whether all pods run that version. */
export const observeCoredns = async (
  ctx: StepContext,
): Promise<{ version: string; complete: boolean }> => {
  const deployment = await queryApiServer(ctx, findCorednsDeployment)
  return {
    version: deployment?.spec.template.metadata.annotations?.['quorate.dev/version'] ?? '',
    complete: deployment !== undefined && isRolloutComplete(deployment),
  }
}

const reviewCoredns = (ctx: StepContext, client: KubernetesClient): Promise<ObjectReview[]> => {
  const objectSet = buildClusterObjectSet(ctx)
  const names = corednsObjects(ctx.cluster).map(formatObjectName)

  return reviewObjects(ctx, client, {
    ...objectSet,
    objects: objectSet.objects.filter((object) => names.includes(formatObjectName(object))),
  })
}

/** Previews the differences, edits and losses of updating only CoreDNS. */
export const previewCorednsUpdate = (ctx: StepContext): Promise<Effects> =>
  queryApiServer(ctx, async (client) => {
    const reviews = await reviewCoredns(ctx, client)
    const { differences = [], edits = [] } = await observeReviewedObjects(client, reviews)
    return { differences, edits, losses: await findPreemptionLosses(ctx, reviews) }
  })

/**
 * Applies only the CoreDNS objects, and waits for the rolling update to complete. Throws
 * coredns-not-updated.
 */
export const replaceCoredns = async (ctx: StepContext): Promise<void> => {
  const reviews = await queryApiServer(ctx, (client) => reviewCoredns(ctx, client))
  await declareClusterObjects(ctx, reviews)
  await waitForCorednsDeployment(ctx, isRolloutComplete)
}
