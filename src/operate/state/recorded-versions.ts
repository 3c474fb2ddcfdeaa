import { withHeldVersions } from '../../config/component-versions.js'
import type { Cluster } from '../../model/cluster.js'
import { findRecordedSpecs } from './recorded-specs.js'
import type { ProviderName } from './state.js'

/**
 * A cluster keeps the versions that its file does not name: the Kubernetes that it runs, and the
 * containerd, runc, etcd and CoreDNS of its last change, completed or not. So a newer quorate
 * upgrades nothing, no repair needs a download, and no version goes back by itself.
 */
export const withRecordedVersions = (
  { versionByDefault, ...cluster }: Cluster,
  providerName: ProviderName,
): Cluster => {
  const isDecided = Boolean(cluster.heldVersions || cluster.observed)
  if (isDecided && !versionByDefault) return cluster

  const recorded = findRecordedSpecs(providerName)(cluster.name)
  const { kubernetesVersion } = versionByDefault && recorded ? recorded.applied : cluster
  const running = { ...cluster, kubernetesVersion }

  return isDecided ? running : withHeldVersions(running, recorded?.latest.heldVersions)
}
