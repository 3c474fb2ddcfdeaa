// Finds the pods that keep a health check from passing however long a command waits.

import { parseManifestObjects } from '../config/manifest.js'
import type { ApiAccess, NodeClient } from '../drain/access.js'
import { getTargetNode, type PodFailure } from '../drain/stuck-pods.js'
import { metallbNamespace } from '../features/addons/render/metallb.js'
import { hostedComponents, hostedNamespace } from '../features/hosted/render/names.js'
import type { CheckResult } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { readFailuresAt } from '../observe/pod-failures.js'
import { monitorPods } from '../observe/pod-monitor.js'
import { probeName, probeNamespace } from '../render/probe.js'
import { webName } from '../render/web.js'

type Access = Pick<ApiAccess, 'api' | 'clock'>

export interface StuckCheck extends PodFailure {
  checkId: string
}

const toPath = (resource: string, namespace: string, name: string): string =>
  `/apis/apps/v1/namespaces/${namespace}/${resource}/${name}`

const listPluginPaths = ({ network: { plugin } }: Cluster): string[] =>
  (plugin.kind === 'manifest' ? parseManifestObjects(plugin.text) : [])
    .filter(({ kind }) => kind === 'DaemonSet')
    .map(({ metadata }) => toPath('daemonsets', metadata.namespace ?? 'default', metadata.name))

/** The workloads without which a check cannot pass. */
export const listWorkloadPaths = (cluster: Cluster, checkId: string): string[] => {
  const kubeProxy = toPath('daemonsets', 'kube-system', 'kube-proxy')

  switch (checkId) {
    case 'nodes/ready':
      return listPluginPaths(cluster)
    case 'nodes/versions':
    case 'nodes/services':
      return [kubeProxy]
    case 'dns/replicas':
      return [toPath('deployments', 'kube-system', 'coredns'), kubeProxy]
    case 'workload/ready':
      return [toPath('daemonsets', probeNamespace, probeName)]
    case 'load-balancer/running':
      return [
        toPath('deployments', metallbNamespace, 'controller'),
        toPath('daemonsets', metallbNamespace, 'speaker'),
        toPath('deployments', probeNamespace, webName),
      ]
    case 'hosted/replicas':
      return hostedComponents.map((name) =>
        toPath('deployments', hostedNamespace(cluster.name), name),
      )
    default:
      return []
  }
}

export const readCheckFailures = async (
  client: NodeClient,
  cluster: Cluster,
  { id, machines = [] }: CheckResult,
): Promise<StuckCheck[]> => {
  const isOnFailingMachine = ({ pod }: PodFailure): boolean =>
    !pod || machines.includes(getTargetNode(pod) ?? '')

  const lists = listWorkloadPaths(cluster, id).map(async (path) => {
    const failures = await readFailuresAt(client, path)
    return path.includes('/daemonsets/') ? failures.filter(isOnFailingMachine) : failures
  })
  const failures = (await Promise.all(lists)).flat()

  // Checks tolerate some pods that have no node, so they may only be waiting for one that starts.
  const isStarting = failures.some(({ kind }) => kind === 'starting')
  return failures
    .filter(({ kind }) => !isStarting || (kind !== 'unschedulable' && kind !== 'not-created'))
    .map((failure) => ({ ...failure, checkId: id }))
}

/**
 * Returns the function for one wait. Call it at least every few seconds with the results that the
 * wait does not accept. It limits its own requests, and returns only failures that are final.
 */
export const createStuckCheckFinder = (
  ctx: Access & { cluster: Cluster; host?: Access | undefined },
): ((pending: readonly CheckResult[]) => Promise<StuckCheck[]>) => {
  const ownPods = monitorPods(ctx)
  const hostPods = ctx.host && monitorPods(ctx.host)

  return async (pending) => {
    const failing = pending.filter(({ verdict }) => verdict === 'False')
    const hosted = failing.filter(({ id }) => id === 'hosted/replicas')
    const [monitor, results] = hosted.length > 0 ? [hostPods, hosted] : [ownPods, failing]

    const stuck = await monitor?.findStuck(async (client) => {
      const lists = results.map((result) => readCheckFailures(client, ctx.cluster, result))
      return (await Promise.all(lists)).flat()
    })
    return (stuck ?? []) as StuckCheck[]
  }
}
