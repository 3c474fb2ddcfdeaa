// `quorate bundle list`: compares the entries of bundle.yaml (the pins) with the local cache. A
// label is the name of an artefact's directory in the cache.

import { canRunLocally, getDefaultArch } from '../base/architecture.js'
import { type BinaryLocations, locateBinaries } from './binaries.js'
import { isForLabs, type ReadyBundle, type Source } from './bundle.js'
import { getBundleArchitecture } from './bundle-spec.js'
import type { Cache } from './cache.js'
import { canCompile } from './go-build.js'
import { getBinaryVersions } from './layer.js'
import { type ManifestEntry, readManifest } from './manifest.js'
import { type Pins, pinsDir, readPins, selectPins } from './pins.js'
import { listReadyBundles } from './ready.js'
import { rootfsLabel } from './rootfs.js'
import { isFromDirectory } from './unpinned.js'

/**
 * One part of the bundle: a binary, an image, the root file system, or an artefact built from
 * them.
 */
export interface BundlePart {
  name: string
  version: string
  /** `program` is a binary, and `tree` a directory tree such as the root file system. */
  kind: 'program' | 'image' | 'tree'
  /**
   * `folder` = copied from the user's directory. `quorate` = assembled locally from other parts.
   */
  source: Source | 'folder' | 'debian' | 'quorate'
  present: boolean
  sizeBytes?: number
  /** sha256 of a binary or of an image's manifest; for a tree, the key of its inputs. */
  digest?: string
}

/** Returns a function that reads the manifest of a cached object, at most once per label. */
const createManifestReader = (cache: Cache) => {
  const manifestsByLabel = new Map<string, Promise<ManifestEntry[]>>()
  return (label: string | undefined): Promise<ManifestEntry[]> => {
    if (!label || !cache.find(label)) return Promise.resolve([])
    const manifest = manifestsByLabel.get(label) ?? readManifest(cache.getPath(label))
    manifestsByLabel.set(label, manifest)
    return manifest
  }
}

const treeSize = (entries: readonly ManifestEntry[]): number =>
  entries.reduce((sum, file) => sum + file.size, 0)

/** Extracts LABEL from CACHE/objects/LABEL/FILE. */
const getLabel = (cache: Cache, path: string): string =>
  path.slice(cache.root.length + 1).split('/')[1] ?? ''

const getBinaries = (cache: Cache, { source, binaries }: ReadyBundle): BinaryLocations => ({
  source,
  labels: new Map(Object.entries(binaries).map(([name, path]) => [name, getLabel(cache, path)])),
})

/**
 * Lists every pinned part of the bundle, and whether it is cached. Reads only manifests and runs no
 * command except `go env`.
 */
export const listBundle = async (
  cache: Cache,
  kubernetesVersion: string,
  dir: string = pinsDir,
  architecture = getDefaultArch(),
): Promise<BundlePart[]> => {
  const cachedBundles = (await listReadyBundles(cache.root, dir)).filter(
    ({ desired }) =>
      desired.kubernetesVersion === kubernetesVersion &&
      getBundleArchitecture(desired) === architecture,
  )
  const bundle = cachedBundles.at(-1)?.bundle
  const labBundle = cachedBundles.findLast((cached) => isForLabs(cached.bundle))?.bundle
  const pins = selectPins(
    await readPins(
      kubernetesVersion,
      dir,
      architecture,
      cachedBundles.at(-1)?.desired.componentVersions,
    ),
    cachedBundles.at(-1)?.desired ?? {},
  )

  const locations = bundle
    ? getBinaries(cache, bundle)
    : await locateBinaries(
        canRunLocally(architecture) && (await canCompile()) ? 'modules' : 'releases',
        pins,
        dir,
      )

  const readEntries = createManifestReader(cache)
  const binaryParts = Object.entries(getBinaryVersions(pins)).map(
    async ([name, version]): Promise<BundlePart> => {
      const part = await describeBinary(name, version.slice(1), locations, readEntries)
      if (!pins.unpinned?.release.programs.includes(name)) return part

      return {
        ...part,
        source: isFromDirectory(locations.labels.get(name) ?? '') ? 'folder' : 'releases',
      }
    },
  )

  return [
    ...(await Promise.all(binaryParts)),
    ...(await describeImages(cache, pins, bundle, readEntries)),
    ...(await describeTrees(cache, kubernetesVersion, pins, labBundle ?? bundle, readEntries)),
  ]
}

type ManifestReader = (label: string | undefined) => Promise<ManifestEntry[]>

const describeBinary = async (
  name: string,
  version: string,
  { source, labels }: BinaryLocations,
  readEntries: ManifestReader,
): Promise<BundlePart> => {
  const entry = (await readEntries(labels.get(name))).find((file) => file.path === name)
  const details = entry ? { sizeBytes: entry.size, digest: `sha256:${entry.is}` } : {}
  return { name, version, kind: 'program', source, present: entry !== undefined, ...details }
}

const describeImages = (
  cache: Cache,
  pins: Pins,
  bundle: ReadyBundle | undefined,
  readEntries: ManifestReader,
): Promise<BundlePart[]> =>
  Promise.all(
    pins.images.map(async ({ reference, program }) => {
      const [, name = reference, version = ''] = /^(.*):([^:/]+)$/.exec(reference) ?? []
      const image = bundle?.images.find((candidate) => candidate.reference === reference)
      const entries = await readEntries(image && getLabel(cache, image.archive))
      const sizeBytes = entries.find((file) => file.path === `${program}.tar`)?.size
      const details = image && sizeBytes !== undefined ? { digest: image.digest, sizeBytes } : {}

      return {
        name,
        version,
        kind: 'image',
        source: 'quorate',
        present: image !== undefined,
        ...details,
      }
    }),
  )

const describeTrees = async (
  cache: Cache,
  version: string,
  pins: Pins,
  bundle: ReadyBundle | undefined,
  readEntries: ManifestReader,
): Promise<BundlePart[]> => {
  const describeTree = async (
    name: string,
    version: string,
    source: 'debian' | 'quorate',
    label: string | undefined,
  ): Promise<BundlePart> => {
    const present = label !== undefined && cache.find(label) !== undefined
    const details = present
      ? { sizeBytes: treeSize(await readEntries(label)), digest: label.replace(/^.*-/, 'key:') }
      : {}

    return { name, version, kind: 'tree', source, present, ...details }
  }

  const findLabel = (path: string | undefined) =>
    bundle && path ? getLabel(cache, path) : undefined
  return Promise.all([
    describeTree(
      'rootfs',
      pins.debian.suite,
      'debian',
      findLabel(bundle?.rootfs) ?? rootfsLabel(pins.debian),
    ),
    describeTree('layer', version, 'quorate', findLabel(bundle?.layer)),
    describeTree('store', version, 'quorate', findLabel(bundle?.containerd)),
  ])
}
