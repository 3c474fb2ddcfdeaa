// Cleans up after an etcd restore, when the API objects date from the backup but the machines do
// not.

import type { KubernetesClient } from '../client/kubernetes.js'
import { getLeasesPath, type Lease } from '../client/kubernetes-lease.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { queryApiServer } from '../drain/access.js'
import { nodePath } from '../drain/cordon.js'
import { findVolumesAgain } from '../features/addons/steps/restored-volumes.js'
import { controlPlanes, nodes } from '../model/cluster.js'
import type { StepContext } from './context.js'

const leaderLeasePaths = ['kube-controller-manager', 'kube-scheduler'].map(
  (name) => `${getLeasesPath('kube-system')}/${name}`,
)

/**
 * The leader election leases date from the backup. Unless they are deleted, the candidates wait
 * until they expire.
 */
const deleteStaleLeases = async (client: KubernetesClient): Promise<void> => {
  const deleteIfStale = async (path: string): Promise<void> => {
    const lease = await client.find<Lease>(path)
    const { renewTime = '', leaseDurationSeconds = 15 } = lease?.spec ?? {}
    const ageMs = Date.now() - Date.parse(renewTime)

    if (ageMs > leaseDurationSeconds * 1000) await client.delete(path)
  }

  await Promise.all(leaderLeasePaths.map(deleteIfStale))
}

/** Whether quorate applied this Node from a cluster file. False for a node joined by hand. */
export const isDeclaredNode = ({ metadata }: KubernetesObject): boolean => {
  const { managedFields = [] } = metadata
  return managedFields.some(
    ({ manager, operation }) => manager === 'quorate' && operation === 'Apply',
  )
}

/**
 * Bootstrap tokens let machines join. The backup may contain tokens that were deleted later because
 * they had leaked.
 */
const deleteBootstrapTokens = async (client: KubernetesClient): Promise<void> => {
  const secretsPath = '/api/v1/namespaces/kube-system/secrets'
  const { items } = await client.list(secretsPath, {
    fieldSelector: 'type=bootstrap.kubernetes.io/token',
  })
  await Promise.all(items.map(({ metadata }) => client.delete(`${secretsPath}/${metadata.name}`)))
}

/**
 * Deletes quorate's Nodes that are no longer in the cluster file, and warns about nodes joined by
 * hand.
 */
const deleteRemovedNodes = async (
  { cluster, emit }: StepContext,
  client: KubernetesClient,
): Promise<void> => {
  const desiredNames = nodes(cluster).map(({ name }) => name)
  const { items } = await client.list('/api/v1/nodes')
  const extraNodes = items.filter((node) => !desiredNames.includes(node.metadata.name))

  const removedNodes = extraNodes.filter(isDeclaredNode)
  await Promise.all(removedNodes.map((node) => client.delete(nodePath(node.metadata.name))))

  const unmanagedNames = extraNodes
    .filter((node) => !isDeclaredNode(node))
    .map((node) => node.metadata.name)
  if (unmanagedNames.length > 0) {
    const text = `${unmanagedNames.join(', ')} joined without quorate: restart kubelet there, because it may run pods that are not in the backup`
    emit({ type: 'note', level: 'warning', text })
  }
}

const warnAboutAttachedVolumes = async (
  { emit }: StepContext,
  client: KubernetesClient,
): Promise<void> => {
  const { items: attachments } = await client.list('/apis/storage.k8s.io/v1/volumeattachments')
  if (attachments.length === 0) return

  const text = `${attachments.length} volumes count as attached as at the time of the backup. If a pod cannot mount its volume, detach it where it really is`
  emit({ type: 'note', level: 'warning', text })
}

/**
 * Without a restart, a kubelet would keep running pods that are not in the restored data
 * (kubernetes issue 131115). Control planes are skipped, because theirs have just been restarted.
 */
const restartWorkerKubelets = async (
  { cluster, fleet }: StepContext,
  skippedMachines: readonly string[],
): Promise<void> => {
  const workers = nodes(cluster).filter(
    (node) => !controlPlanes(cluster).includes(node) && !skippedMachines.includes(node.name),
  )

  await Promise.all(
    workers.map(({ name }) =>
      fleet.machine(name).exec(['systemctl', 'restart', 'kubelet.service'], { timeoutMs: 60_000 }),
    ),
  )
}

/**
 * Brings a restored cluster in line with its current machines, and warns about what quorate cannot
 * correct.
 */
export const reconcileAfterRestore = async (
  ctx: StepContext,
  skippedMachines: readonly string[] = [],
): Promise<void> => {
  await Promise.all([
    queryApiServer(ctx, deleteStaleLeases),
    queryApiServer(ctx, deleteBootstrapTokens),
  ])
  await queryApiServer(ctx, (client) => deleteRemovedNodes(ctx, client))
  await queryApiServer(ctx, (client) => warnAboutAttachedVolumes(ctx, client))

  await restartWorkerKubelets(ctx, skippedMachines)
  await findVolumesAgain(ctx, skippedMachines)
}
