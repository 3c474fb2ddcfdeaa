import { isLinux } from '../../../base/processor.js'
import { discardError } from '../../../base/trace.js'
import { isForLabs } from '../../../bundle/bundle.js'
import { type Bundle, type BundleOptions, ensureBundle } from '../../../bundle/ensure.js'
import { labRootfs } from '../../../bundle/lab-rootfs.js'
import { ownKubectl } from '../../../bundle/own-kubectl.js'
import { contentOf, findBinaries } from '../../../bundle/ready.js'
import { wantedBy } from '../../../bundle/wanted.js'
import { defaults } from '../../../config/defaults.js'
import { parseVersion } from '../../../config/versions.js'
import type { LabImage } from '../../../lab/image.js'
import { runProcess } from '../../../machine/process.js'
import type { Cluster } from '../../../model/cluster.js'
import { errorText } from '../../../model/error-text.js'
import { problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { asStage } from '../../change/stages.js'
import type { ApplyOptions, CommandOptions } from '../../options.js'

/** The programs for this cluster, without the bundle that contains them, for a session. */
export const programsOf = async (
  cluster: Cluster,
): Promise<Pick<StepContext, 'bundleDigest' | 'bundleVersions'>> => {
  const { digest, versions } = await contentOf(wantedBy(cluster))
  return { bundleDigest: digest, bundleVersions: versions }
}

/**
 * The bundle for this cluster. It is built if it is not in the cache. `forLab` = with the root file
 * system that new lab machines get.
 */
export const bundleFor = (
  cluster: Cluster,
  { emit, signal, source }: Pick<ApplyOptions, 'emit' | 'signal' | 'source'>,
  {
    forLab = false,
    ...desired
  }: Pick<BundleOptions, 'forLab' | 'kubernetesDigest' | 'processor'> = {},
): Promise<Bundle> =>
  asStage(emit, 'bundle', 'Bundle', async () => {
    const bundle = await ensureBundle({
      ...wantedBy(cluster),
      ...desired,
      source,
      forLab,
      emit,
      signal,
    })

    return forLab
      ? {
          ...bundle,
          rootfs: await labRootfs(bundle, cluster.lab?.os ?? defaults.labSystem, { emit, signal }),
        }
      : bundle
  })

/** Kubernetes supports kubectl with API servers that are one minor version older or newer. */
const isInstalledFor = async ({ kubernetesVersion }: Cluster): Promise<boolean> => {
  try {
    const { stdout } = await runProcess(['kubectl', 'version', '--client', '-o', 'json'], {
      timeoutMs: 10_000,
    })
    const { clientVersion } = JSON.parse(stdout) as { clientVersion: { gitVersion: string } }

    return (
      Math.abs(
        parseVersion(clientVersion.gitVersion).minor - parseVersion(kubernetesVersion).minor,
      ) <= 1
    )
  } catch (error) {
    discardError(error)
    return false
  }
}

/**
 * Path of kubectl: from the bundle, in the version of the cluster, or the one installed on this
 * computer, or else a download. Throws kubectl-missing instead of building a bundle, which takes
 * minutes.
 */
export const kubectlFor = async (
  cluster: Cluster,
  { emit, signal }: CommandOptions,
): Promise<string> => {
  const { kubernetesVersion: version } = cluster
  const binaries = isLinux() ? await findBinaries(wantedBy(cluster)) : undefined
  if (binaries?.kubectl) return binaries.kubectl
  if (await isInstalledFor(cluster)) return 'kubectl'

  return ownKubectl(version, emit, signal).catch((cause: unknown) => {
    signal.throwIfAborted()
    throw problemError('kubectl-missing', { version, reason: errorText(cause) }, { cause })
  })
}

export const labImageOf = (bundle: Bundle): LabImage => {
  if (!isForLabs(bundle)) throw problemError('bundle-incomplete')
  const { rootfs, layer, containerd, digest } = bundle
  return { rootfs, layer, containerd, digest }
}
