// Gets the binaries of an "unpinned" Kubernetes version, one that quorate has no digests for. They
// come from the user's directory or the official release, and are validated and cached. A label is
// the name of their directory in the cache.

import { existsSync } from 'node:fs'
import { chmod, copyFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { supportedArchitectures } from '../base/architecture.js'
import { describeError } from '../base/describe-error.js'
import { computeFileDigest } from '../base/file-digest.js'
import { sha256 } from '../base/sha256.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type ProblemName, problemCodes } from '../model/problem-codes.js'
import { getParentLabel } from './assemble.js'
import type { BundleBuildContext } from './binaries.js'
import type { Source } from './bundle.js'
import { cacheRoot } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { downloadReleases, releaseLabel } from './from-releases.js'
import { readManifest } from './manifest.js'
import { type Pins, readPins } from './pins.js'
import { shownStep } from './progress.js'
import { listBundlesWithKubernetes } from './ready.js'
import { fetchPublishedDigest } from './release-files.js'
import { toMirrorUrl } from './release-url.js'
import { findBinaryProblem } from './validate-binary.js'

type UnpinnedRelease = NonNullable<Pins['unpinned']>
type BuildContext = Pick<BundleBuildContext, 'cache' | 'emit' | 'options'>

export interface UnpinnedRequest {
  source: Source | 'auto'
  /** Directory with the binaries. Default: the cache, or else the official release. */
  folder?: string | undefined
  /** The digest that the binaries must have. See `computeBinariesDigest`. */
  kubernetesDigest?: string | undefined
}

interface CachedBinaries {
  label: string
  digest: string
}

const directoryPrefix = 'kubernetes-folder-'

export const isFromDirectory = (label: string): boolean => label.startsWith(directoryPrefix)

const isProblem = (error: unknown, name: ProblemName): error is ProblemError =>
  error instanceof ProblemError && error.problem.code === problemCodes[name]

/**
 * The digest of what `sha256sum` prints for the binaries in alphabetical order. So a directory and
 * an archive with the same binaries agree.
 */
const computeBinariesDigest = async (
  names: readonly string[],
  getDigest: (name: string) => Promise<string> | string,
): Promise<string> => {
  const lines = await Promise.all(
    names.toSorted().map(async (name) => `${await getDigest(name)}  ${name}\n`),
  )
  return `sha256:${sha256(lines.join(''))}`
}

const requireUsable = async (
  { version, release }: UnpinnedRelease,
  dir: string,
  sourceLocation: string,
  signal?: AbortSignal,
): Promise<void> => {
  for (const binary of release.programs) {
    const reason = await findBinaryProblem(join(dir, binary), version, signal, release.processor)
    if (reason) {
      throw problemError('kubernetes-programs-unusable', {
        version,
        from: sourceLocation,
        reason: `${binary} ${reason}`,
      })
    }
  }
}

/**
 * Copies the binaries into the cache, because the originals may change later. Returns their label.
 */
const copyFromDirectory = async (
  unpinned: UnpinnedRelease,
  sourceDirectory: string,
  { cache, emit, options }: BuildContext,
): Promise<string> => {
  const { version, release } = unpinned
  const unusableError = (reason: string, cause?: unknown): Error =>
    problemError(
      'kubernetes-programs-unusable',
      { version, from: sourceDirectory, reason },
      { cause },
    )

  if (!existsSync(sourceDirectory)) throw unusableError('there is no such directory')

  const missing = release.programs.filter((name) => !existsSync(join(sourceDirectory, name)))
  if (missing.length > 0) throw unusableError(`it has no ${missing.join(', ')}`)

  return shownStep(
    emit,
    'bundle/kubernetes',
    'Kubernetes binaries from a directory',
    async (reportProgress) => {
      reportProgress(0, release.programs.length, 'parts', sourceDirectory)
      const digest = await computeBinariesDigest(release.programs, (name) =>
        computeFileDigest(join(sourceDirectory, name), options.signal),
      ).catch((error: unknown) => {
        options.signal?.throwIfAborted()
        throw unusableError(describeError(error), error)
      })

      const label = directoryPrefix + computeCacheKey(version, digest)

      const copy = async (outDir: string): Promise<void> => {
        for (const name of release.programs) {
          await copyFile(join(sourceDirectory, name), join(outDir, name))
          await chmod(join(outDir, name), 0o755)
        }

        await requireUsable(unpinned, outDir, sourceDirectory, options.signal)
      }

      await cache.produce(label, copy, options)
      return label
    },
    options.signal,
  )
}

/** Downloads the official release into the cache. Returns its label. */
const download = async (
  { version, release }: UnpinnedRelease,
  { cache, emit, options }: BuildContext,
): Promise<string> => {
  try {
    const pin = { ...release, digest: await fetchPublishedDigest(release.url ?? '', options) }
    await downloadReleases(cache, [pin], emit, options, {
      step: 'bundle/kubernetes',
      title: 'Kubernetes binaries',
    })

    return releaseLabel(pin)
  } catch (error) {
    throw toUnavailableError(version, error)
  }
}

const toUnavailableError = (version: string, error: unknown): unknown => {
  if (!isProblem(error, 'download-failed')) return error

  return problemError(
    'kubernetes-programs-unavailable',
    { version, reason: `${error.problem.data.url}: ${error.problem.data.reason}` },
    { cause: error },
  )
}

const requireDownloadAllowed = (version: string, source: UnpinnedRequest['source']): void => {
  if (source !== 'modules') return

  throw problemError('kubernetes-programs-unavailable', {
    version,
    reason: '--source modules compiles only pinned versions',
  })
}

/**
 * Throws kubernetes-programs-unavailable unless a version is pinned, cached or published. Downloads
 * at most a checksum.
 */
export const requireKubernetesAvailable = async (
  version: string,
  { source = 'auto', signal }: { source?: UnpinnedRequest['source']; signal: AbortSignal },
): Promise<void> => {
  const { unpinned } = await readPins(version)
  if (!unpinned) return

  for (const processor of supportedArchitectures) {
    const spec = { kubernetesVersion: version, processor }
    if ((await listBundlesWithKubernetes(cacheRoot(), spec)).length > 0) return
  }

  requireDownloadAllowed(version, source)
  await fetchPublishedDigest(unpinned.release.url ?? '', { signal }).catch((error: unknown) => {
    throw toUnavailableError(version, error)
  })
}

const copyOrDownload = async (
  unpinned: UnpinnedRelease,
  request: UnpinnedRequest,
  context: BuildContext,
): Promise<CachedBinaries> => {
  const { version, release } = unpinned
  const { source, folder: directory, kubernetesDigest: expected } = request
  if (directory === undefined) requireDownloadAllowed(version, source)

  const sourceLocation =
    directory === undefined ? toMirrorUrl(release.url ?? '') : resolve(directory)
  const label = await (directory === undefined
    ? download(unpinned, context)
    : copyFromDirectory(unpinned, sourceLocation, context))

  const entries = await readManifest(context.cache.getPath(label))
  const digest = await computeBinariesDigest(
    release.programs,
    (name) => entries.find(({ path }) => path === name)?.is ?? '',
  )
  if (expected !== undefined && digest !== expected) {
    throw problemError('kubernetes-programs-differ', {
      version,
      from: sourceLocation,
      expected,
      found: digest,
    })
  }

  if (directory === undefined) {
    await requireUsable(
      unpinned,
      context.cache.getPath(label),
      sourceLocation,
      context.options.signal,
    )
  }

  return { label, digest }
}

/**
 * Puts the binaries of an unpinned Kubernetes version into the cache, and returns their
 * label and digest. Throws kubernetes-programs-unavailable, -unusable and -differ, and
 * digest-mismatch.
 */
export const ensureUnpinned = async (
  unpinned: UnpinnedRelease,
  request: UnpinnedRequest,
  context: BuildContext,
): Promise<CachedBinaries> => {
  const { version } = unpinned
  const { source, folder: directory, kubernetesDigest: expected } = request
  const bundles =
    directory === undefined
      ? await listBundlesWithKubernetes(context.cache.root, {
          kubernetesVersion: version,
          processor: unpinned.release.processor,
        })
      : []

  const candidates = bundles.map(
    (bundle): CachedBinaries => ({
      label: getParentLabel(bundle.binaries.kubelet ?? ''),
      digest: bundle.kubernetesDigest ?? '',
    }),
  )

  // Without a required digest, the newest cached binaries will do, except that `--source releases`
  // excludes those copied from a directory.
  const match = candidates.find(({ label, digest }) =>
    expected ? digest === expected : source !== 'releases' || !isFromDirectory(label),
  )
  if (match) return match

  return copyOrDownload(unpinned, request, context).catch((cause: unknown) => {
    // If the download is unavailable but other binaries are cached, report the digest mismatch.
    const [newest] = candidates
    if (!expected || !newest || !isProblem(cause, 'kubernetes-programs-unavailable')) throw cause

    throw problemError(
      'kubernetes-programs-differ',
      { version, from: context.cache.root, expected, found: newest.digest },
      { cause },
    )
  })
}
