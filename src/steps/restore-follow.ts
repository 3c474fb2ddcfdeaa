import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { nodePath } from '../drain/cordon.js'
import { controlPlanes, nodes } from '../model/cluster.js'
import { requireApi } from './ask-api.js'
import type { StepContext } from './context.js'

const leases = ['kube-controller-manager', 'kube-scheduler'].map(
  (name) => `/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/${name}`,
)

interface Lease {
  spec?: { renewTime?: string; leaseDurationSeconds?: number }
}

/**
 * The leases are from the time of the backup. Without this, the candidates would wait until they
 * expire.
 */
const deleteStaleLeases = async (client: KubernetesClient): Promise<void> => {
  const isStale = async (lease: string): Promise<boolean> => {
    const { renewTime = '', leaseDurationSeconds = 15 } =
      (await client.find<Lease>(lease))?.spec ?? {}
    return Date.now() - Date.parse(renewTime) > leaseDurationSeconds * 1000
  }

  await Promise.all(leases.map(async (lease) => (await isStale(lease)) && client.delete(lease)))
}

/** Nodes that were declared from a cluster file, and not joined by hand. */
export const isDeclared = ({ metadata }: KubernetesObject): boolean => {
  const { managedFields = [] } = metadata as {
    managedFields?: { manager?: string; operation?: string }[]
  }
  return managedFields.some(
    ({ manager, operation }) => manager === 'quorate' && operation === 'Apply',
  )
}

/**
 * Tokens with which machines can join. Some of them may have been deleted after the backup, because
 * somebody else knew them.
 */
const deleteBootstrapTokens = async (client: KubernetesClient): Promise<void> => {
  const secrets = '/api/v1/namespaces/kube-system/secrets'
  const { items } = await client.list(secrets, {
    fieldSelector: 'type=bootstrap.kubernetes.io/token',
  })
  await Promise.all(items.map(({ metadata }) => client.delete(`${secrets}/${metadata.name}`)))
}

/**
 * Adapts the restored cluster to its machines. Deletes nodes that are in the backup but no longer
 * in the cluster. Restarts the kubelets of workers, because they would continue to run pods that
 * are not in the restored data (kubernetes issue 131115). The kubelets of control planes have just
 * been restarted. What quorate cannot correct is reported.
 */
export const followRestore = async (
  ctx: StepContext,
  absent: readonly string[] = [],
): Promise<void> => {
  const client = await requireApi(ctx)
  const { cluster, fleet, emit } = ctx
  await Promise.all([deleteStaleLeases(client), deleteBootstrapTokens(client)])

  const own = nodes(cluster).map((node) => node.name)
  const others = (await client.list('/api/v1/nodes')).items.filter(
    (item) => !own.includes(item.metadata.name),
  )
  await Promise.all(
    others.filter(isDeclared).map((other) => client.delete(nodePath(other.metadata.name))),
  )

  const joined = others.filter((other) => !isDeclared(other)).map((other) => other.metadata.name)
  if (joined.length > 0) {
    const text = `${joined.join(', ')} joined without quorate: restart kubelet there, because it may run pods that are not in the backup`
    emit({ type: 'note', level: 'warning', text })
  }

  const { items: attachments } = await client.list('/apis/storage.k8s.io/v1/volumeattachments')
  if (attachments.length > 0) {
    const text = `${attachments.length} volumes count as attached as at the time of the backup. If a pod cannot mount its volume, detach it where it really is`
    emit({ type: 'note', level: 'warning', text })
  }

  const workers = nodes(cluster).filter(
    (node) => !controlPlanes(cluster).includes(node) && !absent.includes(node.name),
  )

  await Promise.all(
    workers.map(({ name }) =>
      fleet.machine(name).exec(['systemctl', 'restart', 'kubelet.service'], { timeoutMs: 60_000 }),
    ),
  )
}
