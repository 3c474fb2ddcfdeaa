// The namespace of a drill with only a kubeconfig. If the owner has created `quorate-drill`, the
// drill needs to write nowhere else. Otherwise it creates a temporary one, like any other drill.

import { describeError } from '../../base/describe-error.js'
import { until } from '../../base/until.js'
import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import { getNamespacePath, type KubernetesObject } from '../../client/kubernetes-object.js'
import { problemError } from '../../model/problem.js'
import { getConfigMapsPath, setLabel } from '../probes/clients/objects.js'
import type { MeasuredCluster } from '../probes/measured-cluster.js'
import {
  createDrillNamespace,
  drillLabel,
  formatUsedBy,
  isOrphaned,
  removeOrphanedNamespaces,
  usedByLabel,
} from '../probes/namespace.js'

export const permanentNamespace = 'quorate-drill'

const lockName = 'quorate-drill-lock'
const lockPath = `${getConfigMapsPath(permanentNamespace)}/${lockName}`

/** A collection is deleted one object at a time, and a drill writes thousands. */
const deleteTimeoutMs = 70_000
const cleanUpTimeoutMs = 600_000

const getOwner = ({ metadata }: KubernetesObject): string | undefined =>
  metadata.labels?.[usedByLabel]

export const hasPermanentNamespace = async (client: KubernetesClient): Promise<boolean> =>
  (await client.find(getNamespacePath(permanentNamespace))) !== undefined

/** Throws drill-already-running unless all other measurements are known to have ended. */
export const requireNoOtherDrill = async (client: KubernetesClient): Promise<void> => {
  const { items: namespaces } = await client.list('/api/v1/namespaces', {
    labelSelector: drillLabel,
  })
  const lock = await client.find(lockPath)

  const inUse = [...namespaces, ...(lock ? [lock] : [])].find(
    (object) => !object.metadata.deletionTimestamp && !isOrphaned(getOwner(object)),
  )
  if (!inUse) return

  const object =
    inUse === lock
      ? `-n ${permanentNamespace} configmap ${lockName}`
      : `namespace ${inUse.metadata.name}`
  throw problemError('drill-already-running', { owner: getOwner(inUse) ?? 'unknown', object })
}

/** Deletes only what drills have created. */
const emptyPermanentNamespace = async (client: KubernetesClient): Promise<void> => {
  const collections = [
    `${getNamespacePath(permanentNamespace)}/pods`,
    `/apis/apps/v1/namespaces/${permanentNamespace}/replicasets`,
    getConfigMapsPath(permanentNamespace),
  ]
  const options = {
    waitsFor: `the objects of the drill in ${permanentNamespace} to be deleted`,
    everyMs: 0,
    withinMs: cleanUpTimeoutMs,
    isTransient: (error: unknown) => error instanceof ApiError && error.status === 504,
  }

  for (const collection of collections) {
    const path = `${collection}?labelSelector=${encodeURIComponent(setLabel)}`
    await until(
      options,
      () => client.delete(path, { deadlineMs: deleteTimeoutMs, connectMs: 5000 }),
      (error) => {
        throw error
      },
    )
  }
}

const releasePermanentNamespace = async (client: KubernetesClient): Promise<void> => {
  await emptyPermanentNamespace(client)
  await client.delete(lockPath)
}

/** Removes what killed drills of this computer have left. Returns the names of the namespaces. */
export const removeOrphanedObjects = async (client: KubernetesClient): Promise<string[]> => {
  const names = await removeOrphanedNamespaces(client)
  const lock = await client.find(lockPath)
  if (!lock || !isOrphaned(getOwner(lock))) return names

  await releasePermanentNamespace(client)
  return [...names, permanentNamespace]
}

const lockPermanentNamespace = async (client: KubernetesClient): Promise<void> => {
  await removeOrphanedObjects(client)

  const labels = { [usedByLabel]: formatUsedBy(process.pid) }
  await client.create({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: lockName, namespace: permanentNamespace, labels },
  })
}

/** Returns the function that cleans up, or warns that it could not. Throws drill-already-running. */
export const acquireNamespace = async (
  access: Pick<MeasuredCluster, 'cluster' | 'connections'>,
  name: string,
  warn: (text: string) => void,
): Promise<() => Promise<void>> => {
  const client = access.connections.endpoint
  await requireNoOtherDrill(client)

  const isPermanent = name === permanentNamespace
  if (isPermanent) await lockPermanentNamespace(client)
  else await createDrillNamespace(access, name)

  return async () => {
    try {
      if (isPermanent) await releasePermanentNamespace(client)
      else await client.delete(getNamespacePath(name))
    } catch (error) {
      warn(
        `objects of the drill are left in the namespace ${name} (${describeError(error)}); quorate heal --kubeconfig removes them`,
      )
    }
  }
}
