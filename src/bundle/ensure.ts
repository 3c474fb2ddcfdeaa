import { getVersionDetails, isPinned } from '../config/versions.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import { assembleBundle, getParentLabel } from './assemble.js'
import { type BinaryLocations, type BundleBuildContext, withBinaries } from './binaries.js'
import { type Bundle, isForLabs, type ReadyBundle, type Source } from './bundle.js'
import type { BundleSpec } from './bundle-spec.js'
import { type Cache, openCache } from './cache.js'
import { chooseSources } from './choose-source.js'
import { withPause } from './pause.js'
import { pinsDir, readPins, readSelectedPins } from './pins.js'
import {
  contentKey,
  findBundleWithSameBinaries,
  readReadyBundle,
  readyKey,
  writeReadyBundle,
} from './ready.js'
import { ensureRootfs } from './rootfs.js'
import { asDiskFull, coldBuildBytes, requireSpace } from './space.js'
import { runTaskGroup } from './task-group.js'
import { ensureUnpinned } from './unpinned.js'

export type { Bundle } from './bundle.js'

export interface BundleOptions extends BundleSpec {
  /** Directory with the binaries of an unpinned Kubernetes version. */
  folder?: string | undefined
  /** If false, omits the parts that only labs need, so that root is not required. */
  forLab?: boolean
  /** `auto` uses a finished bundle; otherwise releases if they are reachable, or else modules. */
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
 * parallel: binaries (from Go modules or official releases), the root file system and the parts
 * derived from them. Concurrent processes share the work, and a killed build resumes. If the bundle
 * is ready, this takes milliseconds. Throws go-missing to download-failed, version-not-in-bundle,
 * go-too-old.
 */
export const ensureBundle = async (options: BundleOptions): Promise<Bundle> =>
  (await prepareBundle(options)).bundle

/**
 * Like `ensureBundle`. Also returns the parts of the bundle and how many of them were created now.
 */
export const prepareBundle = async (
  options: BundleOptions,
): Promise<{ bundle: ReadyBundle; made: number }> => {
  const dir = options.pinsDir ?? pinsDir
  const cache = options.cache ?? openCache()
  const { kubernetesVersion, optional = [], processor, forLab = true, emit } = options
  const countingCache = withBuildCounter(cache)

  // Announce the wait only once: another build usually holds several parts that this one needs.
  let isAnnounced = false

  const waiting = (holder: string): void => {
    if (!isAnnounced) {
      emit({
        type: 'note',
        level: 'info',
        text: `waiting for another build of the same binaries: ${holder}`,
      })
    }

    isAnnounced = true
  }

  const unpinned = await ensureUnpinnedBinaries(options, dir, {
    cache: countingCache,
    emit,
    options: { waiting, ...(options.signal ? { signal: options.signal } : {}) },
  })

  const desired = { kubernetesVersion, optional, processor, kubernetesDigest: unpinned?.digest }
  const key = await readyKey(desired, dir)
  const readyBundle = await readReadyBundle(cache.root, key, expandSource(options.source))
  if (readyBundle && (!forLab || isForLabs(readyBundle))) {
    // New clusters get the binaries of the last written bundle.
    if (options.folder !== undefined || (unpinned && options.source === 'releases')) {
      await writeReadyBundle(cache.root, key, readyBundle)
    }
    return { bundle: readyBundle, made: countingCache.made() }
  }

  const pins = await readSelectedPins(desired, dir)
  // Reusing the parts of a previous bundle needs neither Go nor a network.
  const previous = await findPreviousBundle(desired, cache.root, dir, expandSource(options.source))

  // Checked first: if Go is missing, nothing is downloaded in vain.
  const binariesOrSources = previous
    ? getBinaries(previous)
    : await chooseSources(readyBundle?.source ?? options.source, pins, emit, options.signal)
  await requireSpace(cache.root, options.neededBytes ?? coldBuildBytes)
  await cache.sweep()

  try {
    const [bundle] = await runTaskGroup(options.signal, (signal) => {
      const work = { cache: countingCache, dir, pins, emit, options: { signal, waiting } }

      const assembleFrom = async (
        { source, labels }: BinaryLocations,
        sourceWork: BundleBuildContext,
      ): Promise<ReadyBundle> => {
        const allLabels = await withPause(
          new Map([...labels, ...(unpinned?.labels ?? [])]),
          sourceWork,
        )
        return assembleBundle(desired, { source, labels: allLabels }, sourceWork, {
          forLab,
          previous,
        })
      }

      const assembly = Array.isArray(binariesOrSources)
        ? withBinaries(binariesOrSources, work, assembleFrom)
        : assembleFrom(binariesOrSources, work)
      const needsRootfs = forLab && !previous?.rootfs
      return [
        assembly,
        needsRootfs
          ? ensureRootfs(countingCache, pins.debian, emit, work.options)
          : Promise.resolve(),
      ] as const
    })

    await writeReadyBundle(cache.root, key, bundle)
    return { bundle, made: countingCache.made() }
  } catch (error) {
    throw asDiskFull(error, `the bundle in ${cache.root}`)
  }
}

/**
 * Caches the Kubernetes binaries if their version is not pinned. Throws version-is-pinned, and the
 * errors of `ensureUnpinned`.
 */
const ensureUnpinnedBinaries = async (
  options: BundleOptions,
  dir: string,
  work: Pick<BundleBuildContext, 'cache' | 'emit' | 'options'>,
): Promise<{ labels: BinaryLocations['labels']; digest: string } | undefined> => {
  const { kubernetesVersion: version, folder } = options
  const { unpinned } = isPinned(version)
    ? { unpinned: undefined }
    : await readPins(version, dir, options.processor)
  if (!unpinned && folder !== undefined) throw problemError('version-is-pinned', { version })
  if (!unpinned) return undefined

  const { label, digest } = await ensureUnpinned(unpinned, options, work).catch(
    (error: unknown) => {
      throw asDiskFull(error, `the bundle in ${work.cache.root}`)
    },
  )

  return { labels: new Map(unpinned.release.programs.map((name) => [name, label])), digest }
}

/**
 * Finds a finished bundle with the same binaries. For an unpinned version, the Kubernetes binaries
 * may differ, because they are replaced.
 */
const findPreviousBundle = async (
  desired: BundleSpec,
  root: string,
  dir: string,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  const { kubernetesVersion, kubernetesDigest, processor } = desired
  const digest = await contentKey(await readSelectedPins(desired, dir), dir)
  const match = await findBundleWithSameBinaries(
    root,
    { digest, kubernetesDigest, processor },
    sources,
  )
  if (match || isPinned(kubernetesVersion)) return match

  const baseVersion = getVersionDetails(kubernetesVersion).base
  const baseSpec = { ...desired, kubernetesVersion: baseVersion, kubernetesDigest: undefined }
  return findPreviousBundle(baseSpec, root, dir, sources)
}

const getBinaries = ({ source, binaries }: ReadyBundle): BinaryLocations => ({
  source,
  labels: new Map(Object.entries(binaries).map(([name, path]) => [name, getParentLabel(path)])),
})

/** A cache that counts the artefacts created in it. */
const withBuildCounter = (cache: Cache): Cache & { made(): number } => {
  let builtCount = 0
  return {
    ...cache,
    made: () => builtCount,
    produce: (label, build, options) =>
      cache.produce(label, (dir) => build(dir).then(() => void builtCount++), options),
  }
}
