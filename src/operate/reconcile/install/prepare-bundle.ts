// Gets a cluster's bundle, the locally cached set of binaries and container images that quorate
// installs, and a matching kubectl.

import { isLinux } from '../../../base/architecture.js'
import { discardError } from '../../../base/trace.js'
import { isForLabs } from '../../../bundle/bundle.js'
import { getDesiredBundleSpec } from '../../../bundle/bundle-spec.js'
import { type Bundle, type BundleOptions, ensureBundle } from '../../../bundle/ensure.js'
import { ensureLabRootfs } from '../../../bundle/lab-rootfs.js'
import { ensureLocalKubectl } from '../../../bundle/local-kubectl.js'
import { findBinaries, getBundleContent } from '../../../bundle/ready.js'
import { defaults } from '../../../config/defaults.js'
import { parseVersion } from '../../../config/versions.js'
import type { LabImage } from '../../../lab/image.js'
import { runProcess } from '../../../machine/process.js'
import type { Cluster } from '../../../model/cluster.js'
import { describeErrorInFull } from '../../../model/error-text.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { runAsStage } from '../../change/stages.js'
import type { ApplyOptions, CommandOptions } from '../../options.js'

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
  }: Pick<BundleOptions, 'forLab' | 'kubernetesDigest' | 'processor'> = {},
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

/** Kubernetes supports kubectl with API servers that are one minor version older or newer. */
const hasCompatibleKubectl = async ({ kubernetesVersion }: Cluster): Promise<boolean> => {
  try {
    const { stdout } = await runProcess(['kubectl', 'version', '--client', '-o', 'json'], {
      timeoutMs: 10_000,
    })
    const { clientVersion } = JSON.parse(stdout) as { clientVersion: { gitVersion: string } }

    const clientMinor = parseVersion(clientVersion.gitVersion).minor
    const serverMinor = parseVersion(kubernetesVersion).minor
    return Math.abs(clientMinor - serverMinor) <= 1
  } catch (error) {
    discardError(error)
    return false
  }
}

/**
 * Returns the path of a kubectl for the cluster's version: from the cached bundle, else the locally
 * installed one, else a download. Throws kubectl-missing rather than building a bundle, which takes
 * minutes.
 */
export const resolveKubectl = async (
  cluster: Cluster,
  { emit, signal }: CommandOptions,
): Promise<string> => {
  const { kubernetesVersion: version } = cluster
  const binaries = isLinux() ? await findBinaries(getDesiredBundleSpec(cluster)) : undefined
  if (binaries?.kubectl) return binaries.kubectl
  if (await hasCompatibleKubectl(cluster)) return 'kubectl'

  return ensureLocalKubectl(version, emit, signal).catch((cause: unknown) => {
    signal.throwIfAborted()
    throw problemError(
      'kubectl-missing',
      { version, reason: describeErrorInFull(cause) },
      { cause },
    )
  })
}

export const toLabImage = (bundle: Bundle): LabImage => {
  if (!isForLabs(bundle)) throw problemError('bundle-incomplete')
  const { rootfs, layer, containerd, digest } = bundle
  return { rootfs, layer, containerd, digest }
}
