// What the API of any distribution shows of its nodes and its control plane.

import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import { getLeasesPath, type Lease, nodeLeasesPath } from '../../client/kubernetes-lease.js'
import { hostnameLabel, type Node } from '../../client/kubernetes-node.js'
import { isReady } from '../../client/kubernetes-object.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { type ComponentName, componentNames, getComponentName } from '../../impact/control-plane.js'
import { toShortHostName } from '../../model/host-names.js'

export interface ApiState {
  /** The time of the API server, because the clock of this computer may differ. */
  nowMs: number
  /** Without those that are being removed. */
  nodes: Node[]
  nodeLeases: Lease[]
  systemLeases: Lease[]
  /** The pods of the control plane, if it runs in pods. */
  componentPods: Pod[]
}

/** Kubernetes itself takes a Node with this taint out of the load balancers of Services. */
const removalTaintKey = 'ToBeDeletedByClusterAutoscaler'

export const isBeingRemoved = ({ metadata, spec }: Node): boolean =>
  metadata.deletionTimestamp !== undefined ||
  spec?.taints?.some(({ key }) => key === removalTaintKey) === true

/** Throws the errors of the client, also if the API server is not ready. */
export const readApiState = async (client: KubernetesClient): Promise<ApiState> => {
  const { status, headers } = await client.raw('GET', '/readyz')
  if (status !== 200) {
    throw new ApiError(
      status,
      'NotReady',
      `/readyz has the status ${status}`,
      client.endpoint,
      'GET /readyz',
    )
  }

  const labelSelector = `component in (${componentNames.join(',')})`
  const nodes = await client.list<Node>('/api/v1/nodes')
  const nodeLeases = await client.list<Lease>(nodeLeasesPath)
  const systemLeases = await client.list<Lease>(getLeasesPath('kube-system'))
  const pods = await client.list<Pod>('/api/v1/namespaces/kube-system/pods', { labelSelector })

  return {
    nowMs: Date.parse(headers.date ?? '') || Date.now(),
    nodes: nodes.items.filter((node) => !isBeingRemoved(node)),
    nodeLeases: nodeLeases.items,
    systemLeases: systemLeases.items,
    componentPods: pods.items,
  }
}

export const listReadyNames = ({ nodes }: ApiState): string[] =>
  nodes.filter(isReady).map(({ metadata }) => metadata.name)

export const findComponentPod = (
  { componentPods }: ApiState,
  node: string,
  component: ComponentName,
): Pod | undefined =>
  componentPods.find((pod) => pod.spec?.nodeName === node && getComponentName(pod) === component)

/** Since Kubernetes 1.26, each API server renews a Lease that names its host. */
export const findApiServerLease = ({ systemLeases }: ApiState, node: string): Lease | undefined =>
  systemLeases.find(
    ({ metadata: { labels = {} } }) =>
      labels['apiserver.kubernetes.io/identity'] === 'kube-apiserver' &&
      toShortHostName(labels[hostnameLabel] ?? '') === toShortHostName(node),
  )
