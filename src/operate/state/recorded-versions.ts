import { withHeldVersions } from '../../config/component-versions.js'
import type { Cluster } from '../../model/cluster.js'
import { findRecordedSpecs } from './recorded-specs.js'
import type { ProviderName } from './state.js'

/**
 * A cluster keeps the containerd, runc, etcd and CoreDNS of its last change, completed or not,
 * unless its file names others. So no repair needs a download, and no version goes back by itself.
 */
export const withRecordedVersions = (cluster: Cluster, providerName: ProviderName): Cluster => {
  if (cluster.heldVersions || cluster.observed) return cluster

  const recorded = findRecordedSpecs(providerName)(cluster.name)
  return withHeldVersions(cluster, recorded?.latest.heldVersions)
}
