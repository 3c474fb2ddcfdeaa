// Compares and restores the roles and bindings that kubeadm has created. As with quorate's own
// objects, what was deleted or only removed is put back, and any other change is kept as an edit.

import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { queryApiServer } from '../drain/access.js'
import {
  buildConfigMap,
  clusterInfo,
  kubeadmRbacObjects,
  publicAccessBinding,
} from '../render/kubeadm-objects.js'
import { requireApi } from './api-access.js'
import type { StepContext } from './context.js'
import {
  findLiveObject,
  type ObjectReview,
  observeReviewedObjects,
  reviewObjects,
} from './edits/managed-objects.js'
import { setAsideObjects } from './edits/set-aside.js'
import { findMismatchedField } from './mismatched-field.js'
import { applyInWaves } from './server-side-apply.js'
import type { StepStatus } from './step.js'

export const kubeadmRecord = { namespace: 'kube-system', name: 'quorate-written-kubeadm' }

/** kubeadm always writes the same, so the objects need no record. */
const reviewRoles = async (ctx: StepContext, client: KubernetesClient): Promise<ObjectReview[]> => {
  const set = { record: kubeadmRecord, objects: kubeadmRbacObjects, assumed: kubeadmRbacObjects }
  const reviews = await reviewObjects(ctx, client, set)

  return reviews.map((review) => ({ ...review, isRecorded: true }))
}

export const observeRoles = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<StepStatus> => observeReviewedObjects(client, await reviewRoles(ctx, client))

const deleteObject = (ctx: StepContext, object: KubernetesObject): Promise<unknown> =>
  queryApiServer(ctx, async (client) => client.delete(await client.getObjectPath(object)))

const needsRestoring = ({ live, applied, edits }: ObjectReview): boolean =>
  !live || edits.some(({ kept }) => !kept) || findMismatchedField(live, applied) !== undefined

/** Returns the objects whose edits are kept. */
export const restoreRoles = async (ctx: StepContext): Promise<KubernetesObject[]> => {
  const reviews = await queryApiServer(ctx, (client) => reviewRoles(ctx, client))
  const pending = reviews.filter(needsRestoring)
  await setAsideObjects(ctx, pending)

  // The role of a binding cannot be changed.
  for (const { live, applied } of pending) {
    if (live && findMismatchedField(live.roleRef, applied.roleRef) !== undefined) {
      await deleteObject(ctx, applied)
    }
  }

  const objects = pending.map(({ applied }) => applied)
  await applyInWaves(await requireApi(ctx), objects, ctx.signal)

  return reviews.flatMap(({ live, edits }) => (live && edits.some(({ kept }) => kept) ? live : []))
}

/** Uses another field manager than quorate's, so that the change still counts as an edit. */
const putBackEdit = (ctx: StepContext, object: KubernetesObject): Promise<unknown> =>
  queryApiServer(ctx, async (client) => {
    const field = 'roleRef' in object ? 'subjects' : 'rules'
    const path = await client.getObjectPath(object)
    return client.patch(path, { [field]: object[field] ?? null }, { manager: 'quorate-kept-edit' })
  })

/**
 * Runs kubeadm, which overwrites all of its roles and bindings. Afterwards, the `edited` objects
 * and the public access to cluster-info are again as the owner had them.
 */
export const keepingRoleEdits = async (
  ctx: StepContext,
  edited: readonly KubernetesObject[],
  runKubeadm: () => Promise<void>,
): Promise<void> => {
  const [publicAccess, publishedInfo] = await queryApiServer(ctx, (client) =>
    Promise.all([
      findLiveObject(client, publicAccessBinding),
      findLiveObject(client, buildConfigMap(clusterInfo, '')),
    ]),
  )

  try {
    await runKubeadm()
  } finally {
    for (const object of edited) await putBackEdit(ctx, object)

    if (publicAccess) await putBackEdit(ctx, publicAccess)
    else if (publishedInfo) await deleteObject(ctx, publicAccessBinding)
  }
}
