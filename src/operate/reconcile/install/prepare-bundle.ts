// Gets a cluster's bundle, the locally cached set of binaries and container images that quorate
// installs.

import { isForLabs } from '../../../bundle/bundle.js'
import { getDesiredBundleSpec } from '../../../bundle/bundle-spec.js'
import { type Bundle, type BundleOptions, ensureBundle } from '../../../bundle/ensure.js'
import { ensureLabRootfs } from '../../../bundle/lab-rootfs.js'
import { getBundleContent } from '../../../bundle/ready.js'
import { defaults } from '../../../config/defaults.js'
import type { LabImage } from '../../../lab/image.js'
import type { Cluster } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { runAsStage } from '../../change/stages.js'
import type { ApplyOptions } from '../../options.js'

/** Returns the digest and the component versions of the cluster's bundle, without building it. */
export const getBundleMetadata = async (
  cluster: Cluster,
): Promise<Pick<StepContext, 'bundleDigest' | 'bundleVersions'>> => {
  const { digest, versions } = await getBundleContent(getDesiredBundleSpec(cluster))
  return { bundleDigest: digest, bundleVersions: versions }
}

/**
 * Returns the cluster's bundle, and builds it if it is not cached. With `forLab`, it includes the
 * root file system for new lab machines.
 */
export const prepareClusterBundle = (
  cluster: Cluster,
  { emit, signal, source }: Pick<ApplyOptions, 'emit' | 'signal' | 'source'>,
  {
    forLab = false,
    ...overrides
  }: Pick<BundleOptions, 'forLab' | 'kubernetesDigest' | 'downloadDigests' | 'processor'> = {},
): Promise<Bundle> =>
  runAsStage(emit, 'bundle', 'Bundle', async () => {
    const bundle = await ensureBundle({
      ...getDesiredBundleSpec(cluster),
      ...overrides,
      source,
      forLab,
      emit,
      signal,
    })
    if (!forLab) return bundle

    const os = cluster.lab?.os ?? defaults.labSystem
    return { ...bundle, rootfs: await ensureLabRootfs(bundle, os, { emit, signal }) }
  })

export const toLabImage = (bundle: Bundle): LabImage => {
  if (!isForLabs(bundle)) throw problemError('bundle-incomplete')
  const { rootfs, layer, containerd, digest } = bundle
  return { rootfs, layer, containerd, digest }
}
