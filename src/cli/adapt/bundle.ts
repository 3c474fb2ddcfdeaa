// Implements the `quorate bundle` commands on top of the local cache. A bundle is the set of
// binaries and images that machines need for one Kubernetes version.

import { canRunLocally } from '../../base/architecture.js'
import { compareVersions } from '../../base/version.js'
import { getBundleArchitecture } from '../../bundle/bundle-spec.js'
import { openCache } from '../../bundle/cache.js'
import { prepareBundle } from '../../bundle/ensure.js'
import { exportBundle } from '../../bundle/export.js'
import { importBundle } from '../../bundle/import.js'
import { listBundle } from '../../bundle/list.js'
import { pruneCache } from '../../bundle/prune.js'
import { listReadyBundles } from '../../bundle/ready.js'
import { verifyObjects } from '../../bundle/verify.js'
import { defaults } from '../../config/defaults.js'
import { isPinned, knownVersions, kubernetesVersions } from '../../config/versions.js'
import { listLabImagesInUse } from '../../lab/image.js'
import { problem } from '../../model/problem.js'
import { getStateRoot } from '../../operate/state/state.js'
import type { BundleOperations } from '../load.js'

const operations: BundleOperations = {
  build: async ({ version: kubernetesVersion = defaults.kubernetesVersion, ...options }) => {
    const startedMs = performance.now()
    const cache = openCache()
    const forLab = process.getuid?.() === 0 && canRunLocally(getBundleArchitecture(options))
    const request = { ...options, kubernetesVersion, cache }
    let { builtCount } = await prepareBundle({ ...request, forLab })

    // Whether a cluster enforces NetworkPolicies depends on its kernel and its age, so an archive
    // needs both bundles. They share their other parts, and a lab adds its image store offline.
    const { optional = [] } = options
    if (!optional.includes('network-policies')) {
      const withEnforcer = { optional: [...optional, 'network-policies'], forLab: false }
      builtCount += (await prepareBundle({ ...request, ...withEnforcer })).builtCount
    }

    return {
      path: cache.root,
      items: await listBundle(cache, kubernetesVersion, undefined, options.processor),
      ms: performance.now() - startedMs,
      built: builtCount,
    }
  },

  list: (version = defaults.kubernetesVersion, processor) =>
    listBundle(openCache(), version, undefined, processor),

  versions: async () => {
    const cachedBundles = new Map(
      (await listReadyBundles(openCache().root)).map(({ bundle }) => [
        bundle.kubernetesVersion,
        bundle,
      ]),
    )

    return [...new Set([...knownVersions, ...cachedBundles.keys()])]
      .sort(compareVersions)
      .map((version) => {
        const digest = cachedBundles.get(version)?.kubernetesDigest
        return {
          version,
          released: kubernetesVersions[version]?.released.slice(0, 10) ?? '',
          default: version === defaults.kubernetesVersion,
          present: cachedBundles.has(version),
          pinned: isPinned(version),
          ...(digest ? { digest } : {}),
        }
      })
  },

  verify: async ({ emit, signal }) => {
    const cache = openCache()
    const completeBundles = await listReadyBundles(cache.root)
    if (completeBundles.length === 0) {
      return { checked: 0, problems: [problem('bundle-incomplete')] }
    }

    // Bundles can share cache objects. Merge their lists to verify each object only once.
    const objects: Record<string, string> = Object.assign(
      {},
      ...completeBundles.map(({ bundle }) => bundle.objects),
    )
    const problems = await verifyObjects({ at: `${cache.root}/objects`, objects, emit, signal })
    return { checked: Object.keys(objects).length, problems }
  },

  exportTo: (file, options) => exportBundle(file, { ...options, cache: openCache() }),
  importFrom: (file, options) =>
    importBundle(file, { ...options, cache: openCache(), forLab: process.getuid?.() === 0 }),

  prune: async ({ dryRun }) => {
    const images = await listLabImagesInUse(getStateRoot())
    const used = images.flatMap(({ rootfs, layer, containerd }) => [rootfs, layer, containerd])
    return pruneCache(openCache(), { used, dryRun })
  },
}

export const { build, exportTo, importFrom, list, prune, verify, versions } = operations
