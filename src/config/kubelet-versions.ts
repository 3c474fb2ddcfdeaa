import type { Cluster } from '../model/cluster.js'
import { firstCurrentMinor, parseVersion } from './versions.js'

/** The minor version of the oldest kubelet. */
export const oldestKubeletMinor = ({ kubernetesVersion, machines }: Cluster): number =>
  Math.min(
    ...[kubernetesVersion, ...machines.flatMap(({ keep }) => keep?.kubeletVersion ?? [])].map(
      (one) => parseVersion(one).minor,
    ),
  )

/**
 * Whether all kubelets get a limit for the pause between restarts. Kubernetes 1.31 does not know
 * it, and a cluster can return from 1.32.
 */
export const limitsBackOff = (cluster: Cluster): boolean =>
  oldestKubeletMinor(cluster) >= firstCurrentMinor
