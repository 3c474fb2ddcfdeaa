// Finds the pods that keep a health check from passing however long a command waits.

import { fallBackTo } from '../base/trace.js'
import { parseManifestObjects } from '../config/manifest.js'
import type { ApiAccess, NodeClient } from '../drain/access.js'
import { getTargetNode, type PodFailure } from '../drain/stuck-pods.js'
import { metallbNamespace } from '../features/addons/render/metallb.js'
import { hostedComponents, hostedNamespace } from '../features/hosted/render/names.js'
import type { CheckResult } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { readFailuresAt, readLastWarning } from '../observe/pod-failures.js'
import { monitorPods } from '../observe/pod-monitor.js'
import { probeName, probeNamespace } from '../render/probe.js'

type Access = Pick<ApiAccess, 'api' | 'clock'>

export interface StuckCheck extends PodFailure {
  checkId: string
  /** The pod looks as if it were starting, but its `reason` quotes a warning. */
  hasWarning?: boolean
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
      ]
    case 'hosted/replicas':
      return hostedComponents.map((name) =>
        toPath('deployments', hostedNamespace(cluster.name), name),
      )
    default:
      return []
  }
}

/** Only an event says why a probe fails, or why a volume is not mounted. */
const withWarning = async (client: NodeClient, failure: StuckCheck): Promise<StuckCheck> => {
  const { kind, pod, reason } = failure
  if (kind !== 'starting' || !pod) return failure

  const warning = await readLastWarning(client, pod).catch(fallBackTo(undefined))
  return warning ? { ...failure, reason: `${reason}: ${warning}`, hasWarning: true } : failure
}

/** The failure that says most about why a check fails. Undefined if pods only need more time. */
export const selectCause = (failures: readonly StuckCheck[]): StuckCheck | undefined =>
  failures.find(({ kind }) => kind !== 'starting' && kind !== 'terminating') ??
  failures.find(({ hasWarning }) => hasWarning)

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
  const [first, ...others] = failures
    .filter(({ kind }) => !isStarting || (kind !== 'unschedulable' && kind !== 'not-created'))
    .map((failure) => ({ ...failure, checkId: id }))

  return first ? [await withWarning(client, first), ...others] : []
}

/**
 * Returns the function for one wait. Call it at least every few seconds with the results that the
 * wait does not accept. It limits its own requests, and returns only failures that are final.
 * `onRead` receives all failures that it reads.
 */
export const createStuckCheckFinder = (
  ctx: Access & { cluster: Cluster; host?: Access | undefined },
  onRead?: (failures: readonly StuckCheck[]) => void,
): ((pending: readonly CheckResult[]) => Promise<StuckCheck[]>) => {
  const ownPods = monitorPods(ctx)
  const hostPods = ctx.host && monitorPods(ctx.host)

  return async (pending) => {
    const failing = pending.filter(({ verdict }) => verdict === 'False')
    const hosted = failing.filter(({ id }) => id === 'hosted/replicas')
    const [monitor, results] = hosted.length > 0 ? [hostPods, hosted] : [ownPods, failing]

    const stuck = await monitor?.findStuck(async (client) => {
      const lists = results.map((result) => readCheckFailures(client, ctx.cluster, result))
      const failures = (await Promise.all(lists)).flat()
      onRead?.(failures)
      return failures
    })
    return (stuck ?? []) as StuckCheck[]
  }
}
