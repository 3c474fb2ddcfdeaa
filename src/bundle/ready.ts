// Records and finds completely built ("ready") bundles in the cache. A build ends by writing
// ready-KEY-SOURCE.json, with the paths of the bundle's artefacts. KEY is a hash of the build
// inputs, mainly the pinned versions in bundle.yaml (the "pins").

import { existsSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { toNodeArch } from '../base/architecture.js'
import { replaceFile } from '../base/atomic-file.js'
import { sha256 } from '../base/sha256.js'
import { discardError } from '../base/trace.js'
import { compareVersions } from '../base/version.js'
import { kubernetesVersions } from '../config/versions.js'
import { type Bundle, isForLabs, type ReadyBundle, type Source } from './bundle.js'
import {
  type BundleSpec,
  canBuildBundle,
  getBundleArchitecture,
  hasDesiredDownloads,
  hasPinnedKubernetes,
  toBundleSpec,
} from './bundle-spec.js'
import { cacheRoot } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { getBinaryVersions } from './layer.js'
import { manifestName } from './manifest.js'
import { getPinPlaceholders, moduleDigests, type Pins, pinsDir, readSelectedPins } from './pins.js'
import { sameBinariesAs } from './same-binaries.js'
import { parseStoredBundle } from './stored-bundle.js'

/**
 * Increase this if the same pins produce different content. Bundles of older versions are then
 * ignored.
 */
const recipeVersion = 4

/**
 * Identifies the content of a bundle on a cluster's machines. It is the same on every computer with
 * this quorate version, whatever the source or architecture of the binaries. Otherwise, a second
 * operator would replace all binaries of a running cluster with equivalent ones.
 */
export const contentKey = async (
  { modules, install, images, debian }: Pins,
  dir: string,
): Promise<string> =>
  computeCacheKey(
    recipeVersion,
    [modules, install, images, debian],
    await moduleDigests(
      dir,
      modules.map(({ module }) => module),
    ),
  )

/**
 * Key of all inputs of a bundle: bundle.yaml, the module files except those of other Kubernetes
 * versions, the selected parts and the architecture. Computed from the unparsed files, to keep a
 * warm start fast.
 */
export const readyKey = async (desired: BundleSpec, dir: string = pinsDir): Promise<string> => {
  const values = getPinPlaceholders(desired)
  const otherVersionModules = Object.values(kubernetesVersions)
    .map(({ module }) => module)
    .filter((module) => module !== values.module)
  const directories = (await readdir(dir, { withFileTypes: true }))
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name)
  const modules = directories.filter((name) => !otherVersionModules.includes(name))
  const [pins, files] = await Promise.all([
    readFile(join(dir, 'bundle.yaml')),
    moduleDigests(dir, modules.sort()),
  ])

  const { optional = [] } = desired
  const extraInputs = optional.filter((name) => name !== 'metallb').sort()
  if (!hasPinnedKubernetes(desired)) extraInputs.push(desired.kubernetesDigest ?? '')

  return computeCacheKey(
    recipeVersion,
    sha256(pins),
    files,
    values,
    optional.includes('metallb'),
    toNodeArch(getBundleArchitecture(desired)),
    ...extraInputs,
  )
}

/** Name of a ready file, which describes a ready bundle in the cache root. */
export const readyFileName = (key: string, source: Source): string => `ready-${key}-${source}.json`

/** Applies `transform` to every path of a bundle. */
const mapPaths = (bundle: ReadyBundle, transform: (path: string) => string): ReadyBundle => ({
  ...bundle,
  ...(isForLabs(bundle)
    ? { rootfs: transform(bundle.rootfs), containerd: transform(bundle.containerd) }
    : {}),
  layer: transform(bundle.layer),
  ...(bundle.emptyEtcdSnapshot ? { emptyEtcdSnapshot: transform(bundle.emptyEtcdSnapshot) } : {}),
  binaries: Object.fromEntries(
    Object.entries(bundle.binaries).map(([name, path]) => [name, transform(path)]),
  ),
  images: bundle.images.map((image) => ({ ...image, archive: transform(image.archive) })),
})

/** Every path of a bundle. */
export const listBundlePaths = (bundle: ReadyBundle): string[] => [
  ...(isForLabs(bundle) ? [bundle.rootfs, bundle.containerd] : []),
  bundle.layer,
  ...(bundle.emptyEtcdSnapshot ? [bundle.emptyEtcdSnapshot] : []),
  ...Object.values(bundle.binaries),
  ...bundle.images.map((image) => image.archive),
]

/**
 * The ready bundle for a key, if it is complete. A warm start only reads one small file and
 * checks that each path exists.
 */
export const readReadyBundle = async (
  root: string,
  key: string,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  for (const source of sources) {
    try {
      const stored = parseStoredBundle(
        await readFile(join(root, readyFileName(key, source)), 'utf8'),
      )
      const bundle = mapPaths(stored, (path) => join(root, path))
      await Promise.all(listBundlePaths(bundle).map((path) => stat(path)))

      return bundle
    } catch (error) {
      // The bundle was never built, or the cache was cleared. It is built from the remaining parts.
      discardError(error)
    }
  }

  return undefined
}

/** The ready bundles of all quorate versions, newest first. */
export const listStoredBundles = async (
  root: string,
): Promise<{ key: string; bundle: ReadyBundle }[]> => {
  const names = existsSync(root) ? await readdir(root) : []
  const reads = names.sort().map(async (name) => {
    const [, key, source] = /^ready-([0-9a-f]+)-(\w+)\.json$/.exec(name) ?? []
    const bundle = key && (await readReadyBundle(root, key, [source as Source]))
    return bundle ? [{ key, bundle, writtenMs: (await stat(join(root, name))).mtimeMs }] : []
  })

  return (await Promise.all(reads)).flat().sort((a, b) => b.writtenMs - a.writtenMs)
}

const listBundlesByArchitecture = async (
  root: string,
  processor: string | undefined,
): Promise<ReadyBundle[]> =>
  (await listStoredBundles(root))
    .map(({ bundle }) => bundle)
    .filter((bundle) => bundle.processor === getBundleArchitecture({ processor }))

/**
 * The ready bundles with the desired Kubernetes binaries, whatever their other parts, newest
 * first.
 */
export const listBundlesWithKubernetes = async (
  root: string,
  { kubernetesVersion, kubernetesDigest, processor }: BundleSpec,
): Promise<ReadyBundle[]> =>
  (await listBundlesByArchitecture(root, processor)).filter(
    (bundle) =>
      bundle.kubernetesVersion === kubernetesVersion &&
      (kubernetesDigest ?? bundle.kubernetesDigest) === bundle.kubernetesDigest,
  )

/**
 * A ready bundle of another version of quorate, with the same binaries as the bundle with this
 * digest.
 */
export const findBundleWithSameBinaries = async (
  root: string,
  {
    digest,
    kubernetesDigest,
    processor,
    downloadDigests,
  }: Pick<Bundle, 'digest'> &
    Pick<BundleSpec, 'kubernetesDigest' | 'processor' | 'downloadDigests'>,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  const stored = (await listBundlesByArchitecture(root, processor)).filter(
    (bundle) =>
      sources.includes(bundle.source) &&
      hasDesiredDownloads(bundle, { downloadDigests }) &&
      (kubernetesDigest ?? bundle.kubernetesDigest) === bundle.kubernetesDigest,
  )

  const matches = [digest, sameBinariesAs[digest]].flatMap((candidate) =>
    stored.filter((bundle) => bundle.digest === candidate),
  )
  return matches.find(isForLabs) ?? matches[0]
}

/** Paths are stored relative to the cache, so that an archive of it works on another computer. */
export const writeReadyBundle = (root: string, key: string, bundle: ReadyBundle): Promise<void> =>
  writeReadyFile(
    root,
    readyFileName(key, bundle.source),
    mapPaths(bundle, (path) => path.slice(root.length + 1)),
  )

/** Writes a ready file whose paths are already relative, atomically. */
export const writeReadyFile = (root: string, name: string, stored: ReadyBundle): Promise<void> =>
  replaceFile(join(root, name), JSON.stringify(stored, undefined, 2), { mode: 0o644 })

/** sha256 of each object's manifest, by label. */
export const readObjectDigests = async (
  root: string,
  labels: readonly string[],
): Promise<Record<string, string>> => {
  const sorted = [...new Set(labels)].sort()
  const manifests = await Promise.all(
    sorted.map((label) => readFile(join(root, 'objects', label, manifestName))),
  )

  return Object.fromEntries(sorted.map((label, index) => [label, sha256(manifests[index] ?? '')]))
}

const allSources: readonly Source[] = ['modules', 'releases']

/** Whether this version of quorate stores a bundle under this name. */
export const isCurrentReadyFile = async (
  name: string,
  bundle: ReadyBundle,
  dir?: string,
): Promise<boolean> =>
  canBuildBundle(toBundleSpec(bundle)) &&
  name === readyFileName(await readyKey(toBundleSpec(bundle), dir), bundle.source)

/**
 * Every ready bundle of these pins, by Kubernetes version, then by the number of optional
 * parts, then the oldest first.
 */
export const listReadyBundles = async (
  root: string,
  dir?: string,
): Promise<{ key: string; desired: BundleSpec; bundle: ReadyBundle }[]> => {
  const currentBundles = []
  for (const { key, bundle } of await listStoredBundles(root)) {
    if (await isCurrentReadyFile(readyFileName(key, bundle.source), bundle, dir)) {
      currentBundles.push({ key, desired: toBundleSpec(bundle), bundle })
    }
  }

  const countParts = ({ optional = [] }: BundleSpec): number => optional.length
  return currentBundles
    .reverse()
    .sort(
      ({ desired: a }, { desired: b }) =>
        compareVersions(a.kubernetesVersion, b.kubernetesVersion) || countParts(a) - countParts(b),
    )
}

/** The bundle of a cluster, if it is ready. Creates nothing. */
export const findBundle = async (desired: BundleSpec): Promise<ReadyBundle | undefined> => {
  const [latest] = hasPinnedKubernetes(desired)
    ? []
    : await listBundlesWithKubernetes(cacheRoot(), desired)

  return readReadyBundle(
    cacheRoot(),
    await readyKey({ ...desired, kubernetesDigest: latest?.kubernetesDigest }),
    allSources,
  )
}

/**
 * The digest and binary versions of a cluster's bundle. Without a ready bundle, they are derived
 * from the pins, which is slower.
 */
export const getBundleContent = async (
  desired: BundleSpec,
): Promise<Pick<Bundle, 'digest' | 'versions'>> => {
  const bundle = await findBundle(desired)
  if (bundle) return bundle
  const pins = await readSelectedPins(desired)
  return { digest: await contentKey(pins, pinsDir), versions: getBinaryVersions(pins) }
}

/** Paths of the binaries of a cluster's bundle, if the cache has them. Creates nothing. */
export const findBinaries = async (
  desired: BundleSpec,
): Promise<Bundle['binaries'] | undefined> => {
  if (!canBuildBundle(desired)) return undefined

  const bundle = await findBundle(desired)
  if (bundle) return bundle.binaries

  const equivalentBundle = await findBundleWithSameBinaries(
    cacheRoot(),
    { ...(await getBundleContent(desired)), processor: desired.processor },
    allSources,
  )
  return equivalentBundle?.binaries
}
