// Manages the temporary Kubernetes namespace that the drill's load clients write to.

import { hostname } from 'node:os'
import { describeError } from '../../base/describe-error.js'
import { isRunning } from '../../base/is-running.js'
import { fallBackTo } from '../../base/trace.js'
import { until } from '../../base/until.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import { getNamespacePath } from '../../client/kubernetes-object.js'
import { problemError } from '../../model/problem.js'
import type { MeasuredCluster } from './measured-cluster.js'

export const drillLabel = 'quorate.dev/drill'
/** Label with the computer and the process that uses the namespace. */
export const usedByLabel = 'quorate.dev/used-by'
export const formatUsedBy = (pid: number): string => `${hostname().slice(0, 50)}.${pid}`

/**
 * Whether the process exited without removing its namespace. False for processes on other
 * computers, whose state is unknown.
 */
export const isOrphaned = (usedBy: string | undefined): boolean => {
  const pid = Number(usedBy?.split('.').at(-1))
  return usedBy === formatUsedBy(pid) && !isRunning(pid)
}

/**
 * Removes the namespaces of measurements that were killed on this computer. Returns their names.
 */
export const removeOrphanedNamespaces = async (client: KubernetesClient): Promise<string[]> => {
  const { items } = await client.list('/api/v1/namespaces', { labelSelector: drillLabel })
  const orphanNames = items
    .filter(
      ({ metadata }) => metadata.name !== undefined && isOrphaned(metadata.labels?.[usedByLabel]),
    )
    .map(({ metadata }) => metadata.name)
  const wasRemoved = await Promise.all(
    orphanNames.map((name) => client.delete(getNamespacePath(name)).catch(fallBackTo(false))),
  )

  return orphanNames.filter((_, i) => wasRemoved[i])
}

/**
 * Creates a namespace for all objects that clients write, and removes those of killed processes.
 * Resolves with a function that removes the namespace and says whether it could; its objects are
 * deleted in the background. Throws api-unreachable if no API server responds.
 */
export const createDrillNamespace = async (
  { cluster, connections }: Pick<MeasuredCluster, 'cluster' | 'connections'>,
  name: string,
  withinMs = 10_000,
): Promise<() => Promise<boolean>> => {
  const create = async (client: KubernetesClient): Promise<true> => {
    const labels = { [drillLabel]: 'true', [usedByLabel]: formatUsedBy(process.pid) }
    await client.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } })
    await removeOrphanedNamespaces(client)
    return true
  }

  await until(
    {
      waitsFor: `the namespace ${name} to be created`,
      everyMs: 300,
      withinMs,
      isTransient: () => true,
    },
    () => connections.anyServer.request(create),
    (lastError) => {
      throw problemError(
        'api-unreachable',
        { cluster: cluster.name, seconds: withinMs / 1000, reason: describeError(lastError) },
        { cause: lastError },
      )
    },
  )

  return () =>
    connections.anyServer
      .request((client) => client.delete(getNamespacePath(name)))
      .then(() => true, fallBackTo(false))
}

/**
 * Whether the namespace is gone within this time. Its controller begins to delete the objects only
 * after five seconds.
 */
export const waitForNamespaceRemoval = (
  { connections }: Pick<MeasuredCluster, 'connections'>,
  name: string,
  withinMs: number,
  signal: AbortSignal,
): Promise<boolean> => {
  const isGone = async (): Promise<true | undefined> => {
    const isAbsent = await connections.anyServer.request(
      async (client) => (await client.find(getNamespacePath(name))) === undefined,
    )
    return isAbsent ? true : undefined
  }

  return until<boolean>(
    {
      waitsFor: `the namespace ${name} to be deleted`,
      everyMs: 500,
      withinMs,
      signal,
      isTransient: () => true,
    },
    isGone,
    () => false,
  ).catch(fallBackTo(false))
}
