// Tells a drill whether fast failover would help an application. It repeats the conditions of
// guest/services/fast-failover-rules.pl that depend on the application alone.

import type { KubernetesObject } from '../../client/kubernetes-object.js'
import type { Cluster } from '../../model/cluster.js'
import { findProbeTiming, hasFastFailover } from './model.js'

interface ServiceSpec {
  clusterIP?: string
  externalTrafficPolicy?: string
  internalTrafficPolicy?: string
}

interface PodSpec {
  volumes?: { persistentVolumeClaim?: unknown; ephemeral?: unknown }[]
}

const isStatelessReplica = ({ metadata, spec }: KubernetesObject): boolean => {
  const owners = (metadata.ownerReferences ?? []) as { kind?: string; controller?: boolean }[]
  const controllerKind = owners.find(({ controller }) => controller)?.kind
  const { volumes = [] } = spec as PodSpec
  const hasClaim = volumes.some((volume) => volume.persistentVolumeClaim || volume.ephemeral)

  return (controllerKind === 'ReplicaSet' || controllerKind === 'DaemonSet') && !hasClaim
}

/** Whether the cluster lacks fast failover, which would cover these pods of the Service. */
export const wouldFastFailoverHelp = (
  cluster: Cluster,
  service: KubernetesObject,
  pods: readonly KubernetesObject[],
): boolean => {
  if (hasFastFailover(cluster) || !findProbeTiming(cluster)) return false

  const { clusterIP, externalTrafficPolicy, internalTrafficPolicy } = service.spec as ServiceSpec
  const isLocal = [externalTrafficPolicy, internalTrafficPolicy].includes('Local')

  return clusterIP !== 'None' && !isLocal && pods.length > 1 && pods.every(isStatelessReplica)
}
