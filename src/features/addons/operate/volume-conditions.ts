// What the default of spec.addons.volumeReclaimPolicy depends on.

import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Controller } from '../../../client/kubernetes-controller.js'
import type { Node } from '../../../client/kubernetes-node.js'
import { type Pod, tolerates } from '../../../client/kubernetes-pod.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Conditions } from '../../../operate/defaults/conditions.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { renderProvisioner } from '../render/local-storage.js'
import { hasRoom } from './room.js'

/** The provisioner gets a new pod beside its old one, and would preempt a pod to make room. */
export const wouldPreempt = async (
  client: KubernetesClient,
  desired: Cluster,
): Promise<boolean> => {
  const deployment: Controller = renderProvisioner(desired)
  if (!(await findLiveObject(client, deployment))) return false

  const pod = { ...deployment, spec: deployment.spec?.template?.spec } as Pod
  const nodes = await client.list<Node>('/api/v1/nodes')
  const pods = await client.list<Pod>('/api/v1/pods')

  const isSchedulable = ({ spec }: Node): boolean =>
    (spec?.taints ?? []).every(
      (taint) => taint.effect === 'PreferNoSchedule' || tolerates(pod, taint),
    )

  return !nodes.items.some((node) => isSchedulable(node) && hasRoom(node, pod, pods.items))
}

export const volumeConditions: Conditions = {
  findObstacle: async ({ session }, desired) =>
    (await queryApiServer((await session()).ctx, (client) => wouldPreempt(client, desired)))
      ? 'no node has room for a new pod of local-path-provisioner'
      : undefined,
}
