// Tells a drill whether fast failover would help an application. It repeats the conditions of
// guest/services/fast-failover-rules.pl that depend on the application alone.

import type { Service } from '../../client/kubernetes-network.js'
import type { LivePod } from '../../client/kubernetes-pod.js'
import type { Cluster } from '../../model/cluster.js'
import { findProbeTiming, hasFastFailover } from './model.js'

const isStatelessReplica = ({ metadata, spec }: LivePod): boolean => {
  const owners = metadata.ownerReferences ?? []
  const controllerKind = owners.find(({ controller }) => controller)?.kind
  const { volumes = [] } = spec
  const hasClaim = volumes.some((volume) => volume.persistentVolumeClaim || volume.ephemeral)

  return (controllerKind === 'ReplicaSet' || controllerKind === 'DaemonSet') && !hasClaim
}

/** Whether the cluster lacks fast failover, which would cover these pods of the Service. */
export const wouldFastFailoverHelp = (
  cluster: Cluster,
  service: Service,
  pods: readonly LivePod[],
): boolean => {
  if (hasFastFailover(cluster) || !findProbeTiming(cluster)) return false

  const { clusterIP, externalTrafficPolicy, internalTrafficPolicy } = service.spec ?? {}
  const isLocal = [externalTrafficPolicy, internalTrafficPolicy].includes('Local')

  return clusterIP !== 'None' && !isLocal && pods.length > 1 && pods.every(isStatelessReplica)
}
