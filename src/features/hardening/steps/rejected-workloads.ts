import type { KubernetesClient } from '../../../client/kubernetes.js'
import { baselineViolations, type PodTemplate } from './baseline.js'

export const enforceLabel = 'pod-security.kubernetes.io/enforce'

export interface RejectedWorkload {
  namespace: string
  /** `Kind namespace/name`. */
  name: string
  reasons: string[]
}

interface Workload {
  metadata: PodTemplate['metadata'] & {
    uid: string
    name: string
    namespace: string
    ownerReferences?: { uid: string; kind: string; name: string; controller?: boolean }[]
  }
  spec: PodTemplate['spec'] & {
    template?: PodTemplate
    jobTemplate?: { spec: { template: PodTemplate } }
  }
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

/** The kubelet starts a static pod without the API server. */
const isMirror = ({ metadata }: Workload): boolean =>
  metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined

/**
 * The workloads whose next pod the default level baseline would reject. Pods count too, because
 * webhooks and operators add to them, and so do the ReplicaSets of a rollback. Each is named by its
 * topmost controller.
 */
export const rejectedWorkloads = async (
  client: Pick<KubernetesClient, 'list'>,
  exempt: readonly string[],
): Promise<RejectedWorkload[]> => {
  const { items: namespaces } = await client.list('/api/v1/namespaces', {
    labelSelector: `!${enforceLabel}`,
    metadataOnly: true,
  })
  const affected = new Set(
    namespaces.map(({ metadata }) => metadata.name).filter((name) => !exempt.includes(name)),
  )
  const lists = Object.entries(collections).map(async ([kind, path]) =>
    (await client.list<Workload>(path)).items.map((item) => ({ ...item, kind })),
  )

  const workloads = (await Promise.all(lists))
    .flat()
    .filter((one) => affected.has(one.metadata.namespace) && !isMirror(one))
  const byUid = new Map(workloads.map((workload) => [workload.metadata.uid, workload]))

  const nameOf = ({ kind, metadata }: Workload & { kind: string }, depth = 0): string => {
    const owner = metadata.ownerReferences?.find(({ controller }) => controller)
    // Owners can form a cycle.
    const known = owner && depth < 5 ? byUid.get(owner.uid) : undefined
    return known
      ? nameOf(known, depth + 1)
      : `${owner?.kind ?? kind} ${metadata.namespace}/${owner?.name ?? metadata.name}`
  }

  const found = new Map<string, RejectedWorkload>()
  for (const workload of workloads) {
    const reasons = baselineViolations(
      workload.spec.jobTemplate?.spec.template ?? workload.spec.template ?? workload,
    )
    if (reasons.length === 0) continue

    const name = nameOf(workload)
    found.set(name, {
      namespace: workload.metadata.namespace,
      name,
      reasons: [...new Set([...(found.get(name)?.reasons ?? []), ...reasons])],
    })
  }

  return [...found.values()].sort((a, b) => a.name.localeCompare(b.name))
}
