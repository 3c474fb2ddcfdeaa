import { isDeepStrictEqual } from 'node:util'
import { isReady } from '../../client/kubernetes-object.js'
import type { NodeClient } from '../../drain/access.js'
import { applicationOf, isLeaving, podsOn } from '../../drain/pods.js'

interface Workload {
  spec: { replicas?: number; template: unknown }
  status?: { readyReplicas?: number; numberReady?: number; desiredNumberScheduled?: number }
}

/** A workload with ready pods on a node. `name` is `Kind namespace/name`. */
export interface Application {
  name: string
  path: string
  podsHere: number
  workload: Workload
}

const readyIn = ({ status }: Workload): number => status?.readyReplicas ?? status?.numberReady ?? 0
const wantedBy = ({ spec, status }: Workload): number => spec.replicas ?? status?.desiredNumberScheduled ?? 0

const readyPodsByApplication = async (client: NodeClient, node: string): Promise<Map<string, number>> => {
  const counts = new Map<string, number>()
  const names = (await podsOn(client, node)).filter((pod) => isReady(pod) && !isLeaving(pod)).map(applicationOf)
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return counts
}

/** The Deployments, StatefulSets and DaemonSets that serve from a node. */
export const applicationsOn = async (client: NodeClient, node: string): Promise<Application[]> => {
  const found: Application[] = []
  for (const [name, podsHere] of await readyPodsByApplication(client, node)) {
    const [, kind, namespace, own] = /^(Deployment|StatefulSet|DaemonSet) (.+)\/(.+)$/.exec(name) ?? []
    if (!kind) continue
    const path = `/apis/apps/v1/namespaces/${namespace}/${kind.toLowerCase()}s/${own}`
    const workload = await client.find<Workload>(path)
    if (workload) found.push({ name, path, podsHere, workload })
  }
  return found
}

/** One line for each that has lost a pod on the node without a replacement. One that somebody has scaled down, changed or deleted has lost nothing. */
export const harmedApplications = async (client: NodeClient, node: string, before: readonly Application[]): Promise<string[]> => {
  const counts = await readyPodsByApplication(client, node)
  const lines: string[] = []
  for (const { name, path, podsHere, workload } of before) {
    if ((counts.get(name) ?? 0) >= podsHere) continue
    const now = await client.find<Workload>(path)
    if (!now || !isDeepStrictEqual(now.spec.template, workload.spec.template)) continue
    if (readyIn(now) < Math.min(wantedBy(now), readyIn(workload))) lines.push(`${name} has ${readyIn(now)} of ${wantedBy(now)} pods ready`)
  }
  return lines
}
