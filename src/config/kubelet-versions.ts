import type { Cluster } from '../model/cluster.js'
import { firstCurrentMinor, parseVersion } from './versions.js'

/** The minor version of the oldest kubelet. */
export const oldestKubeletMinor = ({ kubernetesVersion, machines }: Cluster): number => {
  const keptVersions = machines.flatMap(({ keep }) => keep?.kubeletVersion ?? [])
  const minors = [kubernetesVersion, ...keptVersions].map((version) => parseVersion(version).minor)
  return Math.min(...minors)
}

/**
 * Whether all kubelets get a limit for the container restart back-off. Kubernetes 1.31 does not
 * support the setting, and a cluster on 1.32 can be rolled back to 1.31.
 */
export const limitsBackOff = (cluster: Cluster): boolean =>
  oldestKubeletMinor(cluster) >= firstCurrentMinor
