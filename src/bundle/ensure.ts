// Returns the bundle (all binaries and images for a cluster's machines) from the local cache, or
// builds it. "Pins" are the fixed versions in bundle.yaml. An "unpinned" Kubernetes version is one
// that quorate has no digests for. A "label" is the name of an artefact's directory in the cache.

import { getVersionDetails } from '../config/versions.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import { assembleBundle, getParentLabel } from './assemble.js'
import {
  type BinaryLocations,
  type BundleBuildContext,
  selectProjects,
  withBinaries,
} from './binaries.js'
import { type Bundle, isForLabs, type ReadyBundle, type Source } from './bundle.js'
import { type BundleSpec, hasDesiredDownloads, hasPinnedKubernetes } from './bundle-spec.js'
import { type Cache, openCache } from './cache.js'
import { chooseSources } from './choose-source.js'
import { ensurePauseBinary } from './pause.js'
import { pinsDir, readPins, readSelectedPins } from './pins.js'
import {
  contentKey,
  findBundleWithSameBinaries,
  readReadyBundle,
  readyKey,
  writeReadyBundle,
} from './ready.js'
import { type CachedBinaries, findCachedBinaries } from './reuse.js'
import { ensureRootfs } from './rootfs.js'
import { asDiskFull, coldBuildBytes, requireSpace } from './space.js'
import { runTaskGroup } from './task-group.js'
import { ensureUnpinned } from './unpinned.js'

export type { Bundle } from './bundle.js'

export interface BundleOptions extends BundleSpec {
  /** `--from`: the user's directory with the binaries of an unpinned Kubernetes version. */
  folder?: string | undefined
  /** If false, omits the parts that only labs need, so that root is not required. */
  forLab?: boolean
  /**
   * `releases` downloads the official binaries, and `modules` compiles them with Go. `auto` accepts
   * a cached bundle of either kind, and otherwise prefers downloading.
   */
  source: 'modules' | 'releases' | 'auto'
  emit: Emit
  signal?: AbortSignal
  cache?: Cache
  /** Directory with bundle.yaml. */
  pinsDir?: string
  /** Fail before any work if the disk has less free space than this. */
  neededBytes?: number
}

const expandSource = (source: BundleOptions['source']): Source[] =>
  source === 'auto' ? ['modules', 'releases'] : [source]

/**
 * Returns the bundle for a Kubernetes version, and builds what is missing from the cache in
 * parallel: binaries, the root file system and the artefacts derived from them. Concurrent
 * processes share the work, and a killed build resumes. For a cached bundle, this takes
 * milliseconds. Throws version-not-in-bundle, or a build problem such as go-missing, go-too-old or
 * download-failed.
 */
export const ensureBundle = async (options: BundleOptions): Promise<Bundle> =>
  (await prepareBundle(options)).bundle

/** Like `ensureBundle`, but also returns how many artefacts had to be built. */
export const prepareBundle = async (
  options: BundleOptions,
): Promise<{ bundle: ReadyBundle; builtCount: number }> => {
  const pinsDirectory = options.pinsDir ?? pinsDir
  const cache = options.cache ?? openCache()
  const { kubernetesVersion, optional = [], processor, forLab = true, emit } = options
  const countingCache = withBuildCounter(cache)
  const onLockWait = createLockWaitReporter(emit)

  const unpinned = await ensureUnpinnedBinaries(options, pinsDirectory, {
    cache: countingCache,
    emit,
    options: { waiting: onLockWait, ...(options.signal ? { signal: options.signal } : {}) },
  })

  const { componentVersions, downloadDigests } = options
  const desired = {
    kubernetesVersion,
    optional,
    processor,
    componentVersions,
    downloadDigests,
    kubernetesDigest: unpinned?.digest,
  }
  const key = await readyKey(desired, pinsDirectory)
  const acceptedSources = expandSource(options.source)
  const cachedBundle = await readReadyBundle(cache.root, key, acceptedSources)
  if (
    cachedBundle &&
    hasDesiredDownloads(cachedBundle, desired) &&
    (!forLab || isForLabs(cachedBundle))
  ) {
    // New clusters get the Kubernetes binaries of the most recently written bundle. If the user
    // chose these binaries explicitly, rewrite this bundle to make it the default.
    const isExplicitChoice =
      options.folder !== undefined || (unpinned && options.source === 'releases')
    if (isExplicitChoice) await writeReadyBundle(cache.root, key, cachedBundle)

    return { bundle: cachedBundle, builtCount: countingCache.getBuiltCount() }
  }

  const pins = await readSelectedPins(desired, pinsDirectory)
  // Prefer the binaries of a previous bundle, because reusing them needs neither Go nor a network.
  const previous = await findPreviousBundle(desired, cache.root, pinsDirectory, acceptedSources)

  // Choose the sources before the build starts, so that nothing is downloaded if Go is missing.
  const requestedSource = cachedBundle?.source ?? options.source
  const cachedBinaries = previous
    ? getBinaries(previous)
    : await findCachedBinaries(desired, pins, acceptedSources, {
        root: cache.root,
        dir: pinsDirectory,
      })
  const binaries: BinariesPlan = cachedBinaries
    ? { isCached: true, locations: cachedBinaries }
    : { isCached: false, sources: await chooseSources(requestedSource, pins, emit, options.signal) }

  await requireSpace(cache.root, options.neededBytes ?? coldBuildBytes)
  await cache.removeLeftovers()

  const plan = { desired, binaries, unpinnedLabels: unpinned?.labels, forLab, previous }
  try {
    const [bundle] = await runTaskGroup(options.signal, (signal) =>
      startBuildTasks(plan, {
        cache: countingCache,
        dir: pinsDirectory,
        pins,
        downloadDigests,
        emit,
        options: { signal, waiting: onLockWait },
      }),
    )

    await writeReadyBundle(cache.root, key, bundle)
    return { bundle, builtCount: countingCache.getBuiltCount() }
  } catch (error) {
    throw asDiskFull(error, `the bundle in ${cache.root}`)
  }
}

/** The binaries are either in the cache already, or come from the first source that works. */
type BinariesPlan =
  | { isCached: true; locations: CachedBinaries }
  | { isCached: false; sources: [Source, ...Source[]] }

interface BuildPlan {
  desired: BundleSpec
  binaries: BinariesPlan
  /** The cache label of each binary of an unpinned Kubernetes version. */
  unpinnedLabels: ReadonlyMap<string, string> | undefined
  forLab: boolean
  /** A cached bundle whose artefacts can be reused. */
  previous: ReadyBundle | undefined
}

/** Starts two parallel tasks: building the bundle, and creating the root file system for labs. */
const startBuildTasks = (
  { desired, binaries, unpinnedLabels, forLab, previous }: BuildPlan,
  context: BundleBuildContext,
): [bundle: Promise<ReadyBundle>, rootfs: Promise<unknown>] => {
  const assemble = async (
    { labels, ...origin }: BinaryLocations,
    attemptContext: BundleBuildContext,
  ): Promise<ReadyBundle> => {
    const binaryLabels = new Map([...labels, ...(unpinnedLabels ?? [])])
    const locations = { ...origin, labels: await ensurePauseBinary(binaryLabels, attemptContext) }
    return assembleBundle(desired, locations, attemptContext, { forLab, previous })
  }

  const bundleTask = binaries.isCached
    ? downloadMissing(binaries.locations, context).then((locations) => assemble(locations, context))
    : withBinaries(binaries.sources, context, assemble)

  const { cache, pins, emit, options } = context
  const needsRootfs = forLab && !previous?.rootfs
  const rootfsTask = needsRootfs
    ? ensureRootfs(cache, pins.debian, emit, options)
    : Promise.resolve()

  return [bundleTask, rootfsTask]
}

const downloadMissing = async (
  { missing, ...cached }: CachedBinaries,
  context: BundleBuildContext,
): Promise<BinaryLocations> => {
  if (missing.length === 0) return cached

  const pins = selectProjects(context.pins, missing)
  return withBinaries(['releases'], { ...context, pins }, async ({ labels, downloadDigests }) => ({
    source: cached.source,
    labels: new Map([...cached.labels, ...labels]),
    downloadDigests: { ...cached.downloadDigests, ...downloadDigests },
  }))
}

/** Reports only the first wait, because another build usually locks several needed artefacts. */
const createLockWaitReporter = (emit: Emit): ((holder: string) => void) => {
  let isReported = false

  return (holder) => {
    if (isReported) return

    emit({
      type: 'note',
      level: 'info',
      text: `waiting for another build of the same binaries: ${holder}`,
    })
    isReported = true
  }
}

/**
 * Caches the Kubernetes binaries if their version is not pinned. Throws version-is-pinned, and the
 * errors of `ensureUnpinned`.
 */
const ensureUnpinnedBinaries = async (
  options: BundleOptions,
  pinsDirectory: string,
  context: Pick<BundleBuildContext, 'cache' | 'emit' | 'options'>,
): Promise<{ labels: BinaryLocations['labels']; digest: string } | undefined> => {
  const { kubernetesVersion: version, folder: binariesDirectory } = options
  const pins = hasPinnedKubernetes(options)
    ? undefined
    : await readPins(version, pinsDirectory, options.processor, options.componentVersions)
  const unpinned = pins?.unpinned
  if (!unpinned && binariesDirectory !== undefined) {
    throw problemError('version-is-pinned', { version })
  }
  if (!unpinned) return undefined

  const { label, digest } = await ensureUnpinned(unpinned, options, context).catch(
    (error: unknown) => {
      throw asDiskFull(error, `the bundle in ${context.cache.root}`)
    },
  )

  return { labels: new Map(unpinned.release.programs.map((name) => [name, label])), digest }
}

/**
 * Finds a cached bundle with the same binaries. For an unpinned version, the Kubernetes binaries
 * may differ, because they are replaced.
 */
const findPreviousBundle = async (
  desired: BundleSpec,
  root: string,
  pinsDirectory: string,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  const { kubernetesVersion, kubernetesDigest, processor, downloadDigests } = desired
  const digest = await contentKey(await readSelectedPins(desired, pinsDirectory), pinsDirectory)
  const match = await findBundleWithSameBinaries(
    root,
    { digest, kubernetesDigest, processor, downloadDigests },
    sources,
  )
  if (match || hasPinnedKubernetes(desired)) return match

  const baseVersion = getVersionDetails(kubernetesVersion).base
  const baseSpec = {
    ...desired,
    kubernetesVersion: baseVersion,
    kubernetesDigest: undefined,
    componentVersions: { ...desired.componentVersions, unpinnedKubernetes: [] },
  }
  return findPreviousBundle(baseSpec, root, pinsDirectory, sources)
}

const getBinaries = ({ source, binaries, downloadDigests }: ReadyBundle): CachedBinaries => ({
  source,
  downloadDigests,
  missing: [],
  labels: new Map(Object.entries(binaries).map(([name, path]) => [name, getParentLabel(path)])),
})

/** A cache that counts the artefacts created in it. */
const withBuildCounter = (cache: Cache): Cache & { getBuiltCount(): number } => {
  let builtCount = 0
  return {
    ...cache,
    getBuiltCount: () => builtCount,
    produce: (label, build, options) =>
      cache.produce(label, (dir) => build(dir).then(() => void builtCount++), options),
  }
}
