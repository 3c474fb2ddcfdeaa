import type { Source } from '../bundle/bundle.js'
import { getDesiredBundleSpec, hasPinnedKubernetes } from '../bundle/bundle-spec.js'
import { chooseSources } from '../bundle/choose-source.js'
import { readSelectedPins } from '../bundle/pins.js'
import { findBundle } from '../bundle/ready.js'
import type { Cluster } from '../model/cluster.js'

/**
 * Whether kube-proxy will have an nft that reads the sets of newer ones. The official images of all
 * pinned versions do (kubernetes/kubernetes#140405); a compiled kube-proxy gets that of Debian 12.
 * Without a cached bundle, this may ask the download server whether it responds.
 */
export const hasRepairedNft = async (
  cluster: Cluster,
  source: Source | 'auto',
  signal: AbortSignal,
): Promise<boolean> => {
  if (!hasPinnedKubernetes(getDesiredBundleSpec(cluster))) return false
  if (source !== 'auto') return source === 'releases'

  const desired = getDesiredBundleSpec(cluster)
  const cached = await findBundle(desired)
  if (cached) return cached.source === 'releases'

  const [preferred] = await chooseSources(source, await readSelectedPins(desired), () => {}, signal)
  return preferred === 'releases'
}
