import { sha256 } from '../../base/sha256.js'
import { isReady, type KubernetesObject } from '../../client/kubernetes-object.js'
import type { NodeClient } from '../../drain/access.js'
import { applicationOf, isLeaving, type Pod, podsOn } from '../../drain/pods.js'

type Count =
  | 'observedGeneration'
  | 'readyReplicas'
  | 'updatedReplicas'
  | 'numberReady'
  | 'updatedNumberScheduled'
  | 'desiredNumberScheduled'

interface Workload extends KubernetesObject {
  spec: { replicas?: number; selector: { matchLabels?: Record<string, string> }; template: unknown }
  status?: Partial<Record<Count, number>>
}

/**
 * A workload with ready pods on a node. `name` is `Kind namespace/name`, `template` the digest of
 * that of its pods.
 */
export interface Application {
  name: string
  path: string
  template: string
  readyHere: number
  ready: number
}

const templateOf = ({ spec }: Workload): string => sha256(JSON.stringify(spec.template))

const wantedBy = ({ spec, status }: Workload): number =>
  spec.replicas ?? status?.desiredNumberScheduled ?? 0

const isRollingOut = (workload: Workload): boolean => {
  const {
    observedGeneration = 0,
    updatedReplicas,
    updatedNumberScheduled = 0,
  } = workload.status ?? {}

  return (
    observedGeneration < Number(workload.metadata.generation) ||
    (updatedReplicas ?? updatedNumberScheduled) < wantedBy(workload)
  )
}

const readyByApplication = (pods: readonly Pod[]): Map<string, number> => {
  const counts = new Map<string, number>()
  const names = pods.filter((pod) => isReady(pod) && !isLeaving(pod)).map(applicationOf)
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return counts
}

/**
 * The Deployments, StatefulSets and DaemonSets that serve from a node. One that is rolling out
 * loses pods for its own reasons.
 */
export const applicationsOn = async (client: NodeClient, node: string): Promise<Application[]> => {
  const found: Application[] = []
  for (const [name, readyHere] of readyByApplication(await podsOn(client, node))) {
    const [, kind, namespace, own] =
      /^(Deployment|StatefulSet|DaemonSet) (.+)\/(.+)$/.exec(name) ?? []
    if (!kind) continue

    const path = `/apis/apps/v1/namespaces/${namespace}/${kind.toLowerCase()}s/${own}`
    const workload = await client.find<Workload>(path)
    if (!workload || isRollingOut(workload)) continue

    const ready = workload.status?.readyReplicas ?? workload.status?.numberReady ?? 0
    found.push({ name, path, template: templateOf(workload), readyHere, ready })
  }

  return found
}

/**
 * One line for each that has lost a pod on the node without a replacement. One that somebody has
 * scaled down, changed or deleted has lost nothing.
 */
export const harmedApplications = async (
  client: NodeClient,
  node: string,
  before: readonly Application[],
): Promise<string[]> => {
  const here = readyByApplication(await podsOn(client, node))
  const lines: string[] = []
  for (const { name, path, template, readyHere, ready } of before) {
    if ((here.get(name) ?? 0) >= readyHere) continue

    const now = await client.find<Workload>(path)
    if (!now || templateOf(now) !== template) continue

    // The status of the workload is older than that of its pods, by much if the controller manager
    // has just restarted.
    const labelSelector = Object.entries(now.spec.selector.matchLabels ?? {})
      .map((pair) => pair.join('='))
      .join()
    const { items } = await client.list<Pod>(`/api/v1/namespaces/${now.metadata.namespace}/pods`, {
      labelSelector,
    })
    const readyNow = readyByApplication(items).get(name) ?? 0
    if (readyNow < Math.min(wantedBy(now), ready)) {
      lines.push(`${name} has ${readyNow} of ${wantedBy(now)} pods ready`)
    }
  }

  return lines
}
