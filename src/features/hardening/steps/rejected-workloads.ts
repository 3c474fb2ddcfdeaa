import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Controller } from '../../../client/kubernetes-controller.js'
import type { LiveObject } from '../../../client/kubernetes-object.js'
import { isMirrorPod, type Pod } from '../../../client/kubernetes-pod.js'
import type { ObjectMeta } from '../../../model/kubernetes-object.js'
import { findBaselineViolations } from './baseline.js'

export const enforceLabel = 'pod-security.kubernetes.io/enforce'

export interface RejectedWorkload {
  namespace: string
  /** `Kind namespace/name`. */
  name: string
  reasons: string[]
}

/** A pod, or a controller of pods. */
type Workload = LiveObject<Pod & Controller> & {
  metadata: Required<Pick<ObjectMeta, 'namespace'>>
}

const collections = {
  Pod: '/api/v1/pods',
  ReplicationController: '/api/v1/replicationcontrollers',
  Deployment: '/apis/apps/v1/deployments',
  ReplicaSet: '/apis/apps/v1/replicasets',
  StatefulSet: '/apis/apps/v1/statefulsets',
  DaemonSet: '/apis/apps/v1/daemonsets',
  Job: '/apis/batch/v1/jobs',
  CronJob: '/apis/batch/v1/cronjobs',
}

/**
 * Finds the workloads whose next pod the default baseline level would reject. Pods are checked too,
 * because webhooks and operators modify them, and so are the ReplicaSets that a rollback would use.
 * Each is reported under its top-level controller.
 */
export const findRejectedWorkloads = async (
  client: Pick<KubernetesClient, 'list'>,
  exemptNamespaces: readonly string[],
): Promise<RejectedWorkload[]> => {
  const { items: namespaces } = await client.list('/api/v1/namespaces', {
    labelSelector: `!${enforceLabel}`,
    metadataOnly: true,
  })
  const affectedNamespaces = new Set(
    namespaces
      .map(({ metadata }) => metadata.name)
      .filter((name) => !exemptNamespaces.includes(name)),
  )
  const lists = Object.entries(collections).map(async ([kind, path]) =>
    (await client.list<Workload>(path)).items.map((item) => ({ ...item, kind })),
  )

  // Mirror pods are skipped, because admission cannot keep the kubelet from starting a static pod.
  const workloads = (await Promise.all(lists))
    .flat()
    .filter(
      (workload) => affectedNamespaces.has(workload.metadata.namespace) && !isMirrorPod(workload),
    )
  const byUid = new Map(workloads.map((workload) => [workload.metadata.uid, workload]))

  const getTopControllerName = ({ kind, metadata }: Workload, depth = 0): string => {
    const owner = metadata.ownerReferences?.find(({ controller }) => controller)
    // Owner references can form a cycle, so limit the depth.
    const parent = owner && depth < 5 ? byUid.get(owner.uid) : undefined
    return parent
      ? getTopControllerName(parent, depth + 1)
      : `${owner?.kind ?? kind} ${metadata.namespace}/${owner?.name ?? metadata.name}`
  }

  const rejectedByName = new Map<string, RejectedWorkload>()
  for (const workload of workloads) {
    const reasons = findBaselineViolations(
      workload.spec.jobTemplate?.spec?.template ?? workload.spec.template ?? workload,
    )
    if (reasons.length === 0) continue

    const name = getTopControllerName(workload)
    rejectedByName.set(name, {
      namespace: workload.metadata.namespace,
      name,
      reasons: [...new Set([...(rejectedByName.get(name)?.reasons ?? []), ...reasons])],
    })
  }

  return [...rejectedByName.values()].sort((a, b) => a.name.localeCompare(b.name))
}
