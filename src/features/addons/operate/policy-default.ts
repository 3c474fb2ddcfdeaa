// What the default of spec.addons.networkPolicies depends on.

import { getLocalArch } from '../../../base/architecture.js'
import { getDesiredBundleSpec } from '../../../bundle/bundle-spec.js'
import { canDownload } from '../../../bundle/choose-source.js'
import { readSelectedPins } from '../../../bundle/pins.js'
import { findBundle } from '../../../bundle/ready.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Node } from '../../../client/kubernetes-node.js'
import type { Pod } from '../../../client/kubernetes-pod.js'
import { queryApiServer } from '../../../drain/access.js'
import { queryArchitecture } from '../../../machine/architecture.js'
import type { Fleet } from '../../../machine/fleet.js'
import { type Cluster, nodes } from '../../../model/cluster.js'
import { listUnmanagedNodes } from '../../../observe/stale-nodes.js'
import type { Conditions } from '../../../operate/defaults/conditions.js'
import { findLocalKernelWithoutQueue, inspectQueues } from '../../../preflight/queue.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { listUserPolicies } from '../observe.js'
import { enforcerResources, policyEnforcer } from '../render/network-policies.js'
import { hasRoom } from './room.js'

/** The enforcer has the highest priority, so it would preempt a pod on a full node. */
const findFullNode = async (
  client: KubernetesClient,
  liveNodes: readonly Node[],
): Promise<Node | undefined> => {
  const { items } = await client.list<Pod>('/api/v1/pods')
  const enforcer = {
    ...policyEnforcer,
    spec: { containers: [{ name: '', resources: enforcerResources }] },
  }

  return liveNodes.find((node) => !hasRoom(node, enforcer, items))
}

/** What the objects of a running cluster have against the default, as a clause. */
export const findObstacleInCluster = async (
  client: KubernetesClient,
  desired: Cluster,
  running: readonly Cluster[],
): Promise<string | undefined> => {
  const [policy] = await listUserPolicies(client)
  if (policy) {
    const { namespace, name } = policy.metadata
    return `the NetworkPolicy ${namespace}/${name} has had no effect, and may forbid connections that are in use`
  }

  if (await findLiveObject(client, policyEnforcer)) {
    return `the cluster has a DaemonSet ${policyEnforcer.metadata.name} of its own`
  }
  if (desired.addons?.networkPolicies !== true) return undefined

  const { items } = await client.list<Node>('/api/v1/nodes')
  const [unmanaged] = listUnmanagedNodes(items, running)
  if (unmanaged) return `the node ${unmanaged.metadata.name} is not in the cluster file`

  const full = await findFullNode(client, items)
  return full && `${full.metadata.name} has no room for another pod`
}

/** A computer with Go may still be offline, so only the cache and a download count. */
const canGetBundle = async (
  cluster: Cluster,
  fleet: Fleet,
  signal: AbortSignal,
): Promise<boolean> => {
  const processors = fleet.isLab
    ? [getLocalArch()]
    : await Promise.all(nodes(cluster).map(({ name }) => queryArchitecture(fleet.machine(name))))

  for (const processor of new Set(processors)) {
    const spec = { ...getDesiredBundleSpec(cluster), processor }
    if (await findBundle(spec)) continue
    if (!(await canDownload((await readSelectedPins(spec)).releases, signal))) return false
  }

  return true
}

export const policyConditions: Conditions = {
  adapt: async (cluster, providerName) =>
    providerName === 'lab' && (await findLocalKernelWithoutQueue())
      ? { ...cluster, addons: { ...cluster.addons, networkPolicies: 'reject' } }
      : cluster,

  findObstacle: async ({ target: { fleet }, baseline, options, session }, desired) => {
    const [refusal] = await inspectQueues({ cluster: desired, fleet }, [])
    if (refusal) return `the kernel of ${refusal.data.of} lacks the module nft_queue`

    const obstacle = await queryApiServer((await session()).ctx, (client) =>
      findObstacleInCluster(client, desired, baseline.files),
    )
    if (obstacle || desired.addons?.networkPolicies !== true) return obstacle

    return (await canGetBundle(desired, fleet, options.signal))
      ? undefined
      : 'the bundle on this computer lacks kube-network-policies'
  },
}
