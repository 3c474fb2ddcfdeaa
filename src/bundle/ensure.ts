import { isPinned, versionOf } from '../config/versions.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import { assemble, labelAbove } from './assemble.js'
import { type Bundle, isForLabs, type ReadyBundle, type Source } from './bundle.js'
import { type Cache, openCache } from './cache.js'
import { chooseSources } from './choose-source.js'
import { withPause } from './pause.js'
import { pinsDir, pinsOf, readPins } from './pins.js'
import { type Programs, type ProgramsWork, withPrograms } from './programs.js'
import { contentKey, readReady, readyKey, readyWithSamePrograms, writeReady } from './ready.js'
import { ensureRootfs } from './rootfs.js'
import { asDiskFull, coldBytes, requireSpace } from './space.js'
import { together } from './together.js'
import { ensureUnpinned } from './unpinned.js'
import type { Desired } from './wanted.js'

export type { Bundle } from './bundle.js'

export interface BundleOptions extends Desired {
  /** Directory with the programs of a version of Kubernetes that is not pinned. */
  folder?: string | undefined
  /** False = without the parts that only labs need, so that no root is required. */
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

const sourcesOf = (source: BundleOptions['source']): Source[] =>
  source === 'auto' ? ['modules', 'releases'] : [source]

/**
 * Returns the bundle for one version and creates only what the cache does not contain: programs
 * (from Go modules or official releases), the root file system and what is made of them, all at the
 * same time. Two processes share the work, and a killed one resumes. If the bundle is ready, this
 * takes milliseconds. Throws go-missing to download-failed, version-not-in-bundle, go-too-old.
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
  const counted = counting(cache)

  // Another build usually works on several parts that this one needs.
  let isAnnounced = false

  const waiting = (who: string): void => {
    if (!isAnnounced) {
      emit({
        type: 'note',
        level: 'info',
        text: `waiting for another build of the same programs: ${who}`,
      })
    }

    isAnnounced = true
  }

  const unpinned = await unpinnedPrograms(options, dir, {
    cache: counted,
    emit,
    options: { waiting, ...(options.signal ? { signal: options.signal } : {}) },
  })

  const desired = { kubernetesVersion, optional, processor, kubernetesDigest: unpinned?.digest }
  const key = await readyKey(desired, dir)
  const known = await readReady(cache.root, key, sourcesOf(options.source))
  if (known && (!forLab || isForLabs(known))) {
    // New clusters get the programs of the last written bundle.
    if (options.folder !== undefined || (unpinned && options.source === 'releases')) {
      await writeReady(cache.root, key, known)
    }
    return { bundle: known, made: counted.made() }
  }

  const pins = await pinsOf(desired, dir)
  // With its parts, neither Go nor a network is needed.
  const previous = await previousOf(desired, cache.root, dir, sourcesOf(options.source))

  // Checked first: if Go is missing, nothing is downloaded in vain.
  const from = previous
    ? programsOf(previous)
    : await chooseSources(known?.source ?? options.source, pins, emit, options.signal)
  await requireSpace(cache.root, options.neededBytes ?? coldBytes)
  await cache.sweep()

  try {
    const [bundle] = await together(options.signal, (signal) => {
      const work = { cache: counted, dir, pins, emit, options: { signal, waiting } }

      const use = async ({ source, labels }: Programs, own: ProgramsWork): Promise<ReadyBundle> =>
        assemble(
          desired,
          {
            source,
            labels: await withPause(new Map([...labels, ...(unpinned?.labels ?? [])]), own),
          },
          own,
          {
            forLab,
            previous,
          },
        )

      const assembled = Array.isArray(from) ? withPrograms(from, work, use) : use(from, work)
      const needsRootfs = forLab && !previous?.rootfs
      return [
        assembled,
        needsRootfs ? ensureRootfs(counted, pins.debian, emit, work.options) : Promise.resolve(),
      ] as const
    })

    await writeReady(cache.root, key, bundle)
    return { bundle, made: counted.made() }
  } catch (error) {
    throw asDiskFull(error, `the bundle in ${cache.root}`)
  }
}

/**
 * The programs of Kubernetes, if their version is not pinned. Throws version-is-pinned, and the
 * errors of `ensureUnpinned`.
 */
const unpinnedPrograms = async (
  options: BundleOptions,
  dir: string,
  work: Pick<ProgramsWork, 'cache' | 'emit' | 'options'>,
): Promise<{ labels: Programs['labels']; digest: string } | undefined> => {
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
 * A finished bundle with the same programs. For a version that is not pinned, those of Kubernetes
 * may differ, because they are replaced.
 */
const previousOf = async (
  desired: Desired,
  root: string,
  dir: string,
  sources: readonly Source[],
): Promise<ReadyBundle | undefined> => {
  const { kubernetesVersion, kubernetesDigest, processor } = desired
  const digest = await contentKey(await pinsOf(desired, dir), dir)
  const same = await readyWithSamePrograms(root, { digest, kubernetesDigest, processor }, sources)
  if (same || isPinned(kubernetesVersion)) return same

  return previousOf(
    {
      ...desired,
      kubernetesVersion: versionOf(kubernetesVersion).base,
      kubernetesDigest: undefined,
    },
    root,
    dir,
    sources,
  )
}

const programsOf = ({ source, binaries }: ReadyBundle): Programs => ({
  source,
  labels: new Map(Object.entries(binaries).map(([name, path]) => [name, labelAbove(path)])),
})

/** A cache that counts the artefacts created in it. */
const counting = (cache: Cache): Cache & { made(): number } => {
  let made = 0
  return {
    ...cache,
    made: () => made,
    produce: (label, make, options) =>
      cache.produce(label, (dir) => make(dir).then(() => void made++), options),
  }
}
