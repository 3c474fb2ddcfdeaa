// Collects the binaries of a new bundle from the cached ones, which needs neither Go nor a network.
// For example, an upgrade of containerd alone takes Kubernetes from one bundle, and containerd from
// another.

import { getParentLabel } from './assemble.js'
import { type BinaryLocations, listUnpinnedBinaries } from './binaries.js'
import type { ReadyBundle, Source } from './bundle.js'
import {
  type BundleSpec,
  canBuildBundle,
  hasDesiredDownloads,
  toBundleSpec,
} from './bundle-spec.js'
import { getBinaryVersions } from './layer.js'
import { type Pins, pinsDir, readSelectedPins } from './pins.js'
import { contentKey, listStoredBundles } from './ready.js'
import { digestsWithSameBuilds } from './same-builds.js'

export interface CachedBinaries extends BinaryLocations {
  /** Binaries of versions that are not pinned, and still have to be downloaded. */
  missing: string[]
}

const isUsable = async (bundle: ReadyBundle, dir: string): Promise<boolean> => {
  const desired = toBundleSpec(bundle)
  if (!canBuildBundle(desired)) return false
  if (bundle.digest === (await contentKey(await readSelectedPins(desired, dir), dir))) return true

  return dir === pinsDir && (await digestsWithSameBuilds(desired)).includes(bundle.digest)
}

/**
 * The ready bundles whose binaries this release would build in the same way, whichever release
 * wrote them. Newest first.
 */
export const listUsableBundles = async (
  root: string,
  dir: string = pinsDir,
): Promise<{ key: string; bundle: ReadyBundle }[]> => {
  const stored = await listStoredBundles(root)
  const verdicts = await Promise.all(stored.map(({ bundle }) => isUsable(bundle, dir)))
  return stored.filter((_, i) => verdicts[i])
}

/** The binaries of an unpinned Kubernetes version may be any build, so they are never shared. */
const hasSharedBinary = (bundle: ReadyBundle, name: string, version: string): boolean =>
  bundle.versions[name] === version &&
  !(bundle.kubernetesDigest && version === bundle.kubernetesVersion)

const collectBinaries = (
  source: Source,
  bundles: readonly ReadyBundle[],
  pins: Pins,
): CachedBinaries => {
  const labels = new Map<string, string>()
  const downloadDigests: Record<string, string> = {}
  const missing: string[] = []

  for (const [name, version] of Object.entries(getBinaryVersions({ modules: pins.modules }))) {
    const bundle = bundles.find((candidate) => hasSharedBinary(candidate, name, version))
    if (!bundle) {
      missing.push(name)
      continue
    }

    labels.set(name, getParentLabel(bundle.binaries[name] ?? ''))
    if (bundle.binaries.pause) labels.set('pause', getParentLabel(bundle.binaries.pause))

    const { url = '' } = pins.releases.find(({ programs }) => programs.includes(name)) ?? {}
    const digest = bundle.downloadDigests?.[url]
    if (digest) downloadDigests[url] = digest
  }

  return { source, labels, downloadDigests, missing }
}

/** Undefined unless the cached bundles of one source have all pinned binaries. */
export const findCachedBinaries = async (
  desired: BundleSpec,
  pins: Pins,
  sources: readonly Source[],
  { root, dir }: { root: string; dir: string },
): Promise<CachedBinaries | undefined> => {
  const bundles = (await listUsableBundles(root, dir))
    .map(({ bundle }) => bundle)
    .filter((bundle) => bundle.processor === pins.processor)
    .filter((bundle) => hasDesiredDownloads(bundle, desired))
  const unpinnedBinaries = listUnpinnedBinaries(pins)

  return sources
    .map((source) =>
      collectBinaries(
        source,
        bundles.filter((bundle) => bundle.source === source),
        pins,
      ),
    )
    .filter(({ missing }) => missing.every((name) => unpinnedBinaries.includes(name)))
    .sort((a, b) => a.missing.length - b.missing.length)[0]
}
