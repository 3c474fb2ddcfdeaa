// Cleans up the host cluster after a `guest` is deleted: a cluster whose control plane ran there as
// pods.

import { describeError } from '../../../base/describe-error.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { readHostLab } from '../../../lab/lab.js'
import { type Cluster, nodes } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { problem } from '../../../model/problem.js'
import { openHostCluster } from '../../../operate/access/host-cluster.js'
import { renderUnpinHostedImagesScript } from '../../../operate/reconcile/install/upload.js'
import { readApplied } from '../../../operate/state/applied.js'
import { getStateDir, getStateRoot, type ProviderName } from '../../../operate/state/state.js'
import { renderGuestRoutesRemoval } from '../render/guest-routes.js'
import { hostedNamespace } from '../render/names.js'

const requestTimeoutMs = 5000
/**
 * The machines of the hosted cluster no longer exist, so its components need no time for in-flight
 * requests.
 */
const podGraceMs = 1000
/**
 * The kubelet of a failed node cannot confirm that its pods have terminated, so they are
 * force-deleted after this time.
 */
const forceAfterMs = 12_000
const deletionTimeoutMs = 60_000

/**
 * The host cluster of a hosted cluster on this computer, even if its file is lost or it was never
 * started.
 */
const findHostCluster = async (guest: string): Promise<Cluster | undefined> => {
  const applied = await readApplied(getStateDir(guest, 'lab'))
  if (applied?.cluster.hosted) return applied.cluster.hosted.host
  const name = await readHostLab(guest, getStateRoot())
  return name === undefined ? undefined : (await readApplied(getStateDir(name, 'lab')))?.cluster
}

/**
 * Deletes the workloads before the namespace. Otherwise the namespace controller would check their
 * pods again only after half of their termination grace period.
 */
const removeNamespace = async (client: KubernetesClient, guest: string): Promise<void> => {
  const namespace = hostedNamespace(guest)
  const path = `/api/v1/namespaces/${namespace}`
  const requestOptions = { deadlineMs: requestTimeoutMs }
  if (!(await client.find(path, requestOptions))) return

  for (const kind of ['deployments', 'replicasets']) {
    await client.raw('DELETE', `/apis/apps/v1/namespaces/${namespace}/${kind}`, requestOptions)
  }

  const startedMs = performance.now()

  const waitUntilGone = (isGone: () => Promise<boolean>): Promise<true> =>
    until(
      {
        waitsFor: `the namespace ${namespace} of the host cluster to be deleted`,
        everyMs: 300,
        withinMs: startedMs + deletionTimeoutMs - performance.now(),
      },
      async () => (await isGone()) || undefined,
      () => {
        throw new Error(
          `the namespace ${namespace} was not deleted within ${deletionTimeoutMs / 1000} s`,
        )
      },
    )

  await waitUntilGone(async () => {
    const { items } = await client.list(`${path}/pods`, requestOptions)
    const grace = performance.now() - startedMs > forceAfterMs ? 0 : podGraceMs
    await Promise.all(
      items.map((pod) =>
        client.delete(`${path}/pods/${pod.metadata.name}`, { ...requestOptions, graceMs: grace }),
      ),
    )

    return items.length === 0
  })

  await client.delete(path, requestOptions)
  await waitUntilGone(async () => !(await client.find(path, requestOptions)))
}

/** Returns the clusters whose control plane runs as pods in this cluster. */
export const listHostedClusters = async (client: KubernetesClient): Promise<string[]> => {
  const { items } = await client.list('/apis/apps/v1/deployments', {
    fieldSelector: 'metadata.name=kube-apiserver',
    deadlineMs: requestTimeoutMs,
  })

  return items.map((item) => (item.metadata.namespace ?? '').replace('quorate-', ''))
}

/**
 * Removes a hosted control plane from its host cluster, and its routes from the nodes. If the host
 * cluster does not respond, the hosted cluster is removed anyway, and the leftovers are reported as
 * a warning.
 */
export const removeHosted = async (
  guest: string,
  emit: Emit,
  location: { place: ProviderName; host?: Cluster } = { place: 'lab' },
): Promise<void> => {
  const host = location.host ?? (await findHostCluster(guest))
  if (!host) return

  const connection = await openHostCluster(host, location.place)
  try {
    const client = await connection.access.api(5000)
    const nodeCleanups = nodes(host).map(async ({ name }) => {
      for (const script of [
        renderGuestRoutesRemoval(guest),
        renderUnpinHostedImagesScript(guest),
      ]) {
        await connection.access.fleet
          .machine(name)
          .sh(script, { timeoutMs: 15_000, allowFailure: true })
      }
    })
    const namespaceRemoval = client
      ? removeNamespace(client, guest)
      : Promise.reject(new Error('its API does not respond'))
    const failure = (await Promise.allSettled([namespaceRemoval, ...nodeCleanups])).find(
      (result) => result.status === 'rejected',
    )
    if (!failure) return

    const data = {
      guest,
      host: host.name,
      namespace: hostedNamespace(guest),
      reason: describeError(failure.reason),
    }

    emit({ type: 'warned', problem: problem('hosted-objects-left', data, { severity: 'warning' }) })
  } finally {
    await connection.close()
  }
}
