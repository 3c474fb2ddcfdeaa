// The application part of a node's smoke test: lists the workloads with ready pods on the node
// before a change, and afterwards reports those that have lost pods.

import { describeError } from '../../base/describe-error.js'
import { sha256 } from '../../base/sha256.js'
import { until } from '../../base/until.js'
import { isReady, type KubernetesObject } from '../../client/kubernetes-object.js'
import { type NodeClient, queryApiServer } from '../../drain/access.js'
import { getApplicationName, isPodTerminating, listPodsOnNode, type Pod } from '../../drain/pods.js'
import type { StepContext } from '../context.js'

type StatusCounter =
  | 'observedGeneration'
  | 'readyReplicas'
  | 'updatedReplicas'
  | 'numberReady'
  | 'updatedNumberScheduled'
  | 'desiredNumberScheduled'

interface Workload extends KubernetesObject {
  spec: { replicas?: number; selector: { matchLabels?: Record<string, string> }; template: unknown }
  status?: Partial<Record<StatusCounter, number>>
}

/** A workload with ready pods on a node. */
export interface Application {
  /** `Kind namespace/name`. */
  name: string
  /** The API path of the workload. */
  path: string
  /** The digest of its pod template. */
  template: string
  /** The number of ready pods on the node. */
  readyHere: number
  /** The number of ready pods in the cluster. */
  ready: number
}

const hashPodTemplate = ({ spec }: Workload): string => sha256(JSON.stringify(spec.template))

const getDesiredReplicas = ({ spec, status }: Workload): number =>
  spec.replicas ?? status?.desiredNumberScheduled ?? 0

const isRollingOut = (workload: Workload): boolean => {
  const {
    observedGeneration = 0,
    updatedReplicas,
    updatedNumberScheduled = 0,
  } = workload.status ?? {}

  return (
    observedGeneration < Number(workload.metadata.generation) ||
    (updatedReplicas ?? updatedNumberScheduled) < getDesiredReplicas(workload)
  )
}

const countReadyPods = (pods: readonly Pod[]): Map<string, number> => {
  const counts = new Map<string, number>()
  const names = pods.filter((pod) => isReady(pod) && !isPodTerminating(pod)).map(getApplicationName)
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return counts
}

/**
 * The Deployments, StatefulSets and DaemonSets with ready pods on a node. Skips workloads that are
 * rolling out, because they lose pods for their own reasons.
 */
export const listNodeApplications = async (
  client: NodeClient,
  node: string,
): Promise<Application[]> => {
  const applications: Application[] = []
  for (const [name, readyHere] of countReadyPods(await listPodsOnNode(client, node))) {
    const [, kind, namespace, workloadName] =
      /^(Deployment|StatefulSet|DaemonSet) (.+)\/(.+)$/.exec(name) ?? []
    if (!kind) continue

    const path = `/apis/apps/v1/namespaces/${namespace}/${kind.toLowerCase()}s/${workloadName}`
    const workload = await client.find<Workload>(path)
    if (!workload || isRollingOut(workload)) continue

    const ready = workload.status?.readyReplicas ?? workload.status?.numberReady ?? 0
    applications.push({ name, path, template: hashPodTemplate(workload), readyHere, ready })
  }

  return applications
}

/**
 * One line for each application that has lost a pod on the node without a replacement. A workload
 * that somebody has scaled down, changed or deleted does not count.
 */
export const describeDegradedApplications = async (
  client: NodeClient,
  node: string,
  baseline: readonly Application[],
): Promise<string[]> => {
  const readyOnNode = countReadyPods(await listPodsOnNode(client, node))
  const lines: string[] = []

  for (const { name, path, template, readyHere, ready } of baseline) {
    if ((readyOnNode.get(name) ?? 0) >= readyHere) continue

    const workload = await client.find<Workload>(path)
    if (!workload || hashPodTemplate(workload) !== template) continue

    // Count the pods, because the workload's status lags behind them, especially if the controller
    // manager has just restarted.
    const labelSelector = Object.entries(workload.spec.selector.matchLabels ?? {})
      .map((pair) => pair.join('='))
      .join()
    const { items } = await client.list<Pod>(
      `/api/v1/namespaces/${workload.metadata.namespace}/pods`,
      {
        labelSelector,
      },
    )

    const readyCount = countReadyPods(items).get(name) ?? 0
    if (readyCount < Math.min(getDesiredReplicas(workload), ready)) {
      lines.push(`${name} has ${readyCount} of ${getDesiredReplicas(workload)} pods ready`)
    }
  }

  return lines
}

/** Waits for the node's applications to be ready again, and describes those that are not. */
export const findApplicationRegressions = async (
  ctx: StepContext,
  machine: string,
  { applications = [] }: { applications?: Application[] | undefined },
): Promise<string[]> => {
  if (ctx.acceptLoss || applications.length === 0) return []

  let lines: string[] = []
  const poll = async (): Promise<string[] | undefined> => {
    lines = await queryApiServer(
      ctx,
      (client) => describeDegradedApplications(client, machine, applications),
      (error) => [`the API does not respond${error ? `: ${describeError(error)}` : ''}`],
    )
    return lines.length === 0 ? lines : undefined
  }

  return until({ everyMs: 400, withinMs: 180_000, signal: ctx.signal }, poll, () => lines)
}
