import { existsSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '../base/atomic-file.js'
import { nodeArch } from '../base/processor.js'
import { sha256 } from '../base/sha256.js'
import { discardError } from '../base/trace.js'
import { compareVersions } from '../config/version-change.js'
import { isPinned, isSupported, kubernetesVersions } from '../config/versions.js'
import { type Bundle, isForLabs, type ReadyBundle, type Source } from './bundle.js'
import { cacheRoot } from './cache.js'
import { keyOf } from './digest.js'
import { programVersions } from './layer.js'
import { manifestName } from './manifest.js'
import { moduleDigests, type Pins, pinsDir, pinsOf, placeholdersOf } from './pins.js'
import { sameProgramsAs } from './same-programs.js'
import { type Desired, desiredOf, processorOf } from './wanted.js'

/**
 * Increase this if the same pins produce different content. Bundles of older versions are then
 * ignored.
 */
const recipe = 4

/**
 * Identifies the content of a bundle on the machines of a cluster. The same on every computer with
 * this version of quorate, wherever the programs come from and whatever its architecture.
 * Otherwise, a second operator would replace all programs of a running cluster by the same ones.
 */
export const contentKey = async (
  { modules, install, images, debian }: Pins,
  dir: string,
): Promise<string> =>
  keyOf(
    recipe,
    [modules, install, images, debian],
    await moduleDigests(
      dir,
      modules.map(({ module }) => module),
    ),
  )

/**
 * Key of all inputs of a bundle: the file of pins, the files of each module except those of other
 * versions of Kubernetes, the selected parts, the architecture. Calculated from the unparsed files,
 * because a warm start has no time to parse them.
 */
export const readyKey = async (desired: Desired, dir: string = pinsDir): Promise<string> => {
  const values = placeholdersOf(desired.kubernetesVersion)
  const others = Object.values(kubernetesVersions).flatMap(({ module }) =>
    module === values.module ? [] : [module],
  )
  const directories = (await readdir(dir, { withFileTypes: true }))
    .filter((e) => e.isDirectory())
    .map((e) => e.name)
  const modules = directories.filter((name) => !others.includes(name))
  const [pins, files] = await Promise.all([
    readFile(join(dir, 'bundle.yaml')),
    moduleDigests(dir, modules.sort()),
  ])

  const { optional = [] } = desired
  const further = optional.filter((name) => name !== 'metallb').sort()
  if (!isPinned(desired.kubernetesVersion)) further.push(desired.kubernetesDigest ?? '')

  return keyOf(
    recipe,
    sha256(pins),
    files,
    values,
    optional.includes('metallb'),
    nodeArch(processorOf(desired)),
    ...further,
  )
}

export const readyName = (key: string, source: Source): string => `ready-${key}-${source}.json`

/** Applies `change` to every path of a bundle. */
const withPaths = (bundle: ReadyBundle, change: (path: string) => string): ReadyBundle => ({
  ...bundle,
  ...(isForLabs(bundle)
    ? { rootfs: change(bundle.rootfs), containerd: change(bundle.containerd) }
    : {}),
  layer: change(bundle.layer),
  ...(bundle.emptyEtcdSnapshot ? { emptyEtcdSnapshot: change(bundle.emptyEtcdSnapshot) } : {}),
  binaries: Object.fromEntries(
    Object.entries(bundle.binaries).map(([name, path]) => [name, change(path)]),
  ),
  images: bundle.images.map((i) => ({ ...i, archive: change(i.archive) })),
})

/** Every path of a bundle. */
export const pathsOf = (bundle: ReadyBundle): string[] => [
  ...(isForLabs(bundle) ? [bundle.rootfs, bundle.containerd] : []),
  bundle.layer,
  ...(bundle.emptyEtcdSnapshot ? [bundle.emptyEtcdSnapshot] : []),
  ...Object.values(bundle.binaries),
  ...bundle.images.map((i) => i.archive),
]

/**
 * The finished bundle for a key, if it is complete. A warm start only reads one small file and
 * checks that each path exists.
 */
export const readReady = async (
  root: string,
  key: string,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  for (const source of sources) {
    try {
      const stored = JSON.parse(
        await readFile(join(root, readyName(key, source)), 'utf8'),
      ) as ReadyBundle
      const bundle = withPaths(stored, (path) => join(root, path))
      await Promise.all(pathsOf(bundle).map((path) => stat(path)))

      return bundle
    } catch (error) {
      // The bundle was never built, or the cache was cleared. It is built from the remaining parts.
      discardError(error)
    }
  }

  return undefined
}

/** The finished bundles of all versions of quorate, the last written one first. */
const storedBundles = async (root: string): Promise<{ key: string; bundle: ReadyBundle }[]> => {
  const names = existsSync(root) ? await readdir(root) : []
  const found = names.sort().map(async (name) => {
    const [, key, source] = /^ready-([0-9a-f]+)-(\w+)\.json$/.exec(name) ?? []
    const bundle = key && (await readReady(root, key, [source as Source]))
    return bundle ? [{ key, bundle, writtenMs: (await stat(join(root, name))).mtimeMs }] : []
  })

  return (await Promise.all(found)).flat().sort((a, b) => b.writtenMs - a.writtenMs)
}

const storedFor = async (root: string, processor: string | undefined): Promise<ReadyBundle[]> =>
  (await storedBundles(root))
    .map(({ bundle }) => bundle)
    .filter((bundle) => processorOf(bundle) === processorOf({ processor }))

/**
 * The finished bundles with the wanted programs of Kubernetes, whatever their other parts, the last
 * written one first.
 */
export const bundlesWithKubernetes = async (
  root: string,
  { kubernetesVersion, kubernetesDigest, processor }: Desired,
): Promise<ReadyBundle[]> =>
  (await storedFor(root, processor)).filter(
    (one) =>
      one.kubernetesVersion === kubernetesVersion &&
      (kubernetesDigest ?? one.kubernetesDigest) === one.kubernetesDigest,
  )

/**
 * A finished bundle of another version of quorate, with the same programs as the bundle with this
 * digest.
 */
export const readyWithSamePrograms = async (
  root: string,
  {
    digest,
    kubernetesDigest,
    processor,
  }: Pick<Bundle, 'digest'> & Pick<Desired, 'kubernetesDigest' | 'processor'>,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  const stored = (await storedFor(root, processor)).filter(
    (one) =>
      sources.includes(one.source) &&
      (kubernetesDigest ?? one.kubernetesDigest) === one.kubernetesDigest,
  )

  const same = [digest, sameProgramsAs[digest]].flatMap((one) =>
    stored.filter((bundle) => bundle.digest === one),
  )
  return same.find(isForLabs) ?? same[0]
}

/** Paths are stored relative to the cache, so that an archive of it works on another computer. */
export const writeReady = (root: string, key: string, bundle: ReadyBundle): Promise<void> =>
  storeReady(
    root,
    readyName(key, bundle.source),
    withPaths(bundle, (path) => path.slice(root.length + 1)),
  )

/** Writes a ready file whose paths are already relative, atomically. */
export const storeReady = (root: string, name: string, stored: ReadyBundle): Promise<void> =>
  replaceFile(join(root, name), JSON.stringify(stored, undefined, 2), { mode: 0o644 })

/** sha256 of each object's list of digests, by label. */
export const digestsOfObjects = async (
  root: string,
  labels: readonly string[],
): Promise<Record<string, string>> => {
  const sorted = [...new Set(labels)].sort()
  const lists = await Promise.all(
    sorted.map((label) => readFile(join(root, 'objects', label, manifestName))),
  )

  return Object.fromEntries(sorted.map((label, n) => [label, sha256(lists[n] ?? '')]))
}

const sources: readonly Source[] = ['modules', 'releases']

/** Whether this version of quorate stores a bundle under this name. */
export const isCurrent = async (
  name: string,
  bundle: ReadyBundle,
  dir?: string,
): Promise<boolean> =>
  isSupported(bundle.kubernetesVersion) &&
  name === readyName(await readyKey(desiredOf(bundle), dir), bundle.source)

/**
 * Every finished bundle of these pins, by version of Kubernetes, then by the number of optional
 * parts, then the oldest first.
 */
export const readyBundles = async (
  root: string,
  dir?: string,
): Promise<{ key: string; desired: Desired; bundle: ReadyBundle }[]> => {
  const found = []
  for (const { key, bundle } of await storedBundles(root)) {
    if (await isCurrent(readyName(key, bundle.source), bundle, dir)) {
      found.push({ key, desired: desiredOf(bundle), bundle })
    }
  }

  const parts = ({ optional = [] }: Desired): number => optional.length
  return found
    .reverse()
    .sort(
      ({ desired: a }, { desired: b }) =>
        compareVersions(a.kubernetesVersion, b.kubernetesVersion) || parts(a) - parts(b),
    )
}

/** The bundle of a cluster, if it is ready. Creates nothing. */
export const findBundle = async (desired: Desired): Promise<ReadyBundle | undefined> => {
  const [last] = isPinned(desired.kubernetesVersion)
    ? []
    : await bundlesWithKubernetes(cacheRoot(), desired)

  return readReady(
    cacheRoot(),
    await readyKey({ ...desired, kubernetesDigest: last?.kubernetesDigest }),
    sources,
  )
}

/**
 * What the machines of a cluster get from its bundle. Without a finished bundle, it follows from
 * the pins, which take longer to read.
 */
export const contentOf = async (desired: Desired): Promise<Pick<Bundle, 'digest' | 'versions'>> => {
  const bundle = await findBundle(desired)
  if (bundle) return bundle
  const pins = await pinsOf(desired)
  return { digest: await contentKey(pins, pinsDir), versions: programVersions(pins) }
}

/** Paths of the programs of a cluster's bundle, if the cache has them. Creates nothing. */
export const findBinaries = async (desired: Desired): Promise<Bundle['binaries'] | undefined> =>
  (
    (await findBundle(desired)) ??
    (await readyWithSamePrograms(
      cacheRoot(),
      { ...(await contentOf(desired)), processor: desired.processor },
      sources,
    ))
  )?.binaries
