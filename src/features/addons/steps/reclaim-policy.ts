// Changes or keeps the reclaim policy of the built-in StorageClass. The policy is immutable, so a
// change recreates the class. Kubernetes gives the default class to the claims that were created
// in between.

import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import type { PersistentVolume } from '../../../client/kubernetes-storage.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference } from '../../../model/plan.js'
import { observeThroughApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import { type ObjectReview, reviewObjects } from '../../../steps/edits/managed-objects.js'
import { listForeignFields } from '../../../steps/edits/object-fields.js'
import { formatObjectName } from '../../../steps/edits/object-record.js'
import { setAsideObjects } from '../../../steps/edits/set-aside.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { addonRecord } from '../observe.js'
import {
  defaultClassAnnotation,
  localStorage,
  renderStorageClass,
  storageClassName,
} from '../render/local-storage.js'
import {
  findClaim,
  isEphemeralClaim,
  isProvisioned,
  provisionedByAnnotation,
  readStorage,
  volumesPath,
} from './local-volumes.js'

const classesPath = '/apis/storage.k8s.io/v1/storageclasses'
const classPath = `${classesPath}/${storageClassName}`

/** Holds the new class, with the user's edits, while the previous one is deleted. */
const pendingClass = { namespace: 'kube-system', name: 'quorate-pending-storage-class' }
const pendingClassPath = `/api/v1/namespaces/${pendingClass.namespace}/configmaps/${pendingClass.name}`

const reviewClass = async (ctx: StepContext, client: KubernetesClient): Promise<ObjectReview> => {
  // The default class has its own rules.
  const objects = [{ ...renderStorageClass(ctx.cluster), metadata: { name: storageClassName } }]
  const [review] = await reviewObjects(ctx, client, { record: addonRecord('built-in'), objects })
  return review as ObjectReview
}

/** `applied` has no policy if the user has recreated the class with another, and that is kept. */
const needsRecreation = ({ live, applied: { reclaimPolicy } }: ObjectReview): boolean =>
  live !== undefined && reclaimPolicy !== undefined && live.reclaimPolicy !== reclaimPolicy

const isDefault = ({ metadata }: KubernetesObject): boolean =>
  metadata.annotations?.[defaultClassAnnotation] === 'true'

/** The newest default class wins, so the new class must not displace one that has won so far. */
const buildSuccessor = async (
  client: KubernetesClient,
  live: KubernetesObject,
  reclaimPolicy: unknown,
): Promise<KubernetesObject> => {
  const { uid: _, resourceVersion: __, creationTimestamp = '', ...metadata } = live.metadata
  const { items } = await client.list(classesPath)
  const hasNewerDefault = items.some(
    (other) => isDefault(other) && (other.metadata.creationTimestamp ?? '') > creationTimestamp,
  )
  if (hasNewerDefault) {
    metadata.annotations = { ...metadata.annotations, [defaultClassAnnotation]: 'false' }
  }

  return { ...live, metadata, reclaimPolicy }
}

const finishRecreation = async (client: KubernetesClient): Promise<void> => {
  const pending = await client.find<{ data: { class: string } }>(pendingClassPath)
  if (!pending) return

  const successor = JSON.parse(pending.data.class) as KubernetesObject
  const { managedFields, ...metadata } = successor.metadata
  const live = (await client.find(classPath)) ?? (await client.create({ ...successor, metadata }))

  // A new object belongs to its creator alone. The previous managers tell the user's edits apart.
  if (live.reclaimPolicy === successor.reclaimPolicy) {
    await client.patch(classPath, { metadata: { managedFields } })
  }
  await client.delete(pendingClassPath)
}

const recreateClass = async (ctx: StepContext, client: KubernetesClient): Promise<void> => {
  await finishRecreation(client)

  const review = await reviewClass(ctx, client)
  const { live, applied } = review
  if (!live || !needsRecreation(review)) return

  await setAsideObjects(ctx, [review])
  const data = { class: JSON.stringify(await buildSuccessor(client, live, applied.reclaimPolicy)) }
  await client.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata: pendingClass, data })
  await client.delete(classPath, { ifVersion: live.metadata.resourceVersion })
  await finishRecreation(client)
}

/** Whether somebody other than the creator of a volume has set its policy. */
const hasChosenPolicy = ({ metadata: { managedFields = [] } }: PersistentVolume): boolean =>
  managedFields.some(({ fieldsV1 }) => {
    const fields = JSON.stringify(fieldsV1 ?? {})
    return (
      fields.includes('"f:persistentVolumeReclaimPolicy"') &&
      !fields.includes(`"f:${provisionedByAnnotation}"`)
    )
  })

/** The volumes in use that the built-in class has given the policy Delete. */
const listUnprotectedVolumes = async (client: KubernetesClient): Promise<PersistentVolume[]> => {
  const { volumes, claims } = await readStorage(client)

  return volumes.filter((volume) => {
    const { storageClassName: className, persistentVolumeReclaimPolicy } = volume.spec ?? {}
    if (className !== storageClassName || !isProvisioned(volume)) return false
    if (persistentVolumeReclaimPolicy !== 'Delete' || hasChosenPolicy(volume)) return false

    const claim = findClaim(volume, claims)
    return claim !== undefined && !isEphemeralClaim(claim)
  })
}

export const retainVolumes = async (client: KubernetesClient): Promise<void> => {
  for (const { metadata } of await listUnprotectedVolumes(client)) {
    await client.patch(`${volumesPath}/${metadata.name}`, {
      metadata: { resourceVersion: metadata.resourceVersion },
      spec: { persistentVolumeReclaimPolicy: 'Retain' },
    })
  }
}

const willRetain = ({ live, applied }: ObjectReview): boolean =>
  (applied.reclaimPolicy ?? live?.reclaimPolicy) === 'Retain'

const addPolicyChanges = async (
  ctx: StepContext,
  client: KubernetesClient,
  status: StepStatus,
): Promise<StepStatus> => {
  const review = await reviewClass(ctx, client)
  const { live, applied } = review
  const classLines = needsRecreation(review)
    ? [`-reclaimPolicy: ${live?.reclaimPolicy}`, `+reclaimPolicy: ${applied.reclaimPolicy}`]
    : []
  const differences = (status.differences ?? []).map((difference) =>
    difference.of === formatObjectName(applied)
      ? { ...difference, lines: [...difference.lines, ...classLines] }
      : difference,
  )

  const volumes = willRetain(review) ? await listUnprotectedVolumes(client) : []
  const volumeDifferences = volumes.map(
    ({ metadata }): Difference => ({
      of: `PersistentVolume ${metadata.name}`,
      action: 'update',
      lines: ['-persistentVolumeReclaimPolicy: Delete', '+persistentVolumeReclaimPolicy: Retain'],
    }),
  )
  if (status.state === 'done' && volumes.length === 0) return status

  const reason = status.state === 'todo' ? status.reason : 'volumes would end with their claims'
  return { ...status, state: 'todo', reason, differences: [...differences, ...volumeDifferences] }
}

const changingReclaimPolicy = (work: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const status = await work.observe(ctx, machine)
    const hasCompared = status.state !== 'blocked' && (await ctx.api(1500)) !== undefined
    if (!hasCompared) return status

    return observeThroughApi(ctx, (client) => addPolicyChanges(ctx, client, status))
  },
  run: async (ctx, machine) => {
    const retainIfDue = async (client: KubernetesClient): Promise<void> => {
      if (willRetain(await reviewClass(ctx, client))) await retainVolumes(client)
    }

    await queryApiServer(ctx, (client) => recreateClass(ctx, client))
    await queryApiServer(ctx, retainIfDue)
    await work.run(ctx, machine)
    // The provisioner may have been creating a volume from the previous class.
    await queryApiServer(ctx, retainIfDue)
  },
})

const withCurrentPolicy = async (ctx: StepContext): Promise<StepContext> => {
  const { cluster } = ctx
  const { live, written } = await queryApiServer(ctx, (client) => reviewClass(ctx, client))
  const editedFields = live ? listForeignFields(live, ['quorate']) : []
  const isEdited = editedFields.some(([field]) => field === 'f:reclaimPolicy')

  const current = isEdited ? (written ?? live) : (live ?? written)
  if (!current) return ctx

  const volumeReclaimPolicy = current.reclaimPolicy as 'Retain' | 'Delete'
  return { ...ctx, cluster: { ...cluster, addons: { ...cluster.addons, volumeReclaimPolicy } } }
}

/** Makes the work of the built-in add-ons keep the policy of a class that exists or is recorded. */
export const keepingReclaimPolicy = (work: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const canRead = localStorage.isOn(ctx.cluster) && (await ctx.api(1500)) !== undefined
    return work.observe(canRead ? await withCurrentPolicy(ctx) : ctx, machine)
  },
  run: async (ctx, machine) => {
    if (!localStorage.isOn(ctx.cluster)) return work.run(ctx, machine)

    await queryApiServer(ctx, finishRecreation)
    return work.run(await withCurrentPolicy(ctx), machine)
  },
})

/** Adds the change of the class and of its volumes to that work, once the policy is decided. */
export const applyingReclaimPolicy = (work: StepWork): StepWork => {
  const select = ({ cluster }: StepContext): StepWork =>
    localStorage.isOn(cluster) && cluster.addons?.volumeReclaimPolicy
      ? changingReclaimPolicy(work)
      : keepingReclaimPolicy(work)

  return {
    observe: (ctx, machine) => select(ctx).observe(ctx, machine),
    run: (ctx, machine) => select(ctx).run(ctx, machine),
  }
}
