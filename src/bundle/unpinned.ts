import { existsSync } from 'node:fs'
import { chmod, copyFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { digestOfFile } from '../base/file-digest.js'
import { describeError } from '../base/reason.js'
import { sha256 } from '../base/sha256.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type ProblemName, problemCodes } from '../model/problem-codes.js'
import { labelAbove } from './assemble.js'
import type { Source } from './bundle.js'
import { keyOf } from './digest.js'
import { programsFromReleases, releaseLabel } from './from-releases.js'
import { readManifest } from './manifest.js'
import type { Pins } from './pins.js'
import type { ProgramsWork } from './programs.js'
import { shownStep } from './progress.js'
import { bundlesWithKubernetes } from './ready.js'
import { publishedDigest } from './release-files.js'
import { mirrored } from './release-url.js'
import { whyUnusable } from './usable-program.js'

type Unpinned = NonNullable<Pins['unpinned']>
type Work = Pick<ProgramsWork, 'cache' | 'emit' | 'options'>

export interface UnpinnedRequest {
  source: Source | 'auto'
  /** Directory with the programs. Default: the cache, or else the official release. */
  folder?: string | undefined
  kubernetesDigest?: string | undefined
}

interface Found {
  label: string
  digest: string
}

const directoryPrefix = 'kubernetes-folder-'

export const isFromDirectory = (label: string): boolean => label.startsWith(directoryPrefix)

const isProblem = (error: unknown, name: ProblemName): error is ProblemError =>
  error instanceof ProblemError && error.problem.code === problemCodes[name]

/**
 * The digest of what `sha256sum` prints for the programs in alphabetical order. So a directory and
 * an archive with the same programs agree.
 */
const digestOfPrograms = async (
  names: readonly string[],
  digestOf: (name: string) => Promise<string> | string,
): Promise<string> =>
  `sha256:${sha256((await Promise.all(names.toSorted().map(async (name) => `${await digestOf(name)}  ${name}\n`))).join(''))}`

const requireUsable = async (
  { version, release }: Unpinned,
  dir: string,
  from: string,
  signal?: AbortSignal,
): Promise<void> => {
  for (const program of release.programs) {
    const reason = await whyUnusable(join(dir, program), version, signal, release.processor)
    if (reason) {
      throw problemError('kubernetes-programs-unusable', {
        version,
        from,
        reason: `${program} ${reason}`,
      })
    }
  }
}

/** Copies, because the files in the directory may change later. Returns the label. */
const copyFromDirectory = async (
  unpinned: Unpinned,
  from: string,
  { cache, emit, options }: Work,
): Promise<string> => {
  const { version, release } = unpinned
  const unusable = (reason: string, cause?: unknown): Error =>
    problemError('kubernetes-programs-unusable', { version, from, reason }, { cause })

  if (!existsSync(from)) throw unusable('there is no such directory')

  const missing = release.programs.filter((name) => !existsSync(join(from, name)))
  if (missing.length > 0) throw unusable(`it has no ${missing.join(', ')}`)

  return shownStep(
    emit,
    'bundle/kubernetes',
    'programs of Kubernetes from a directory',
    async (amount) => {
      amount(0, release.programs.length, 'parts', from)
      const digest = await digestOfPrograms(release.programs, (name) =>
        digestOfFile(join(from, name), options.signal),
      ).catch((error: unknown) => {
        options.signal?.throwIfAborted()
        throw unusable(describeError(error), error)
      })

      const label = directoryPrefix + keyOf(version, digest)

      const copy = async (out: string): Promise<void> => {
        for (const name of release.programs) {
          await copyFile(join(from, name), join(out, name))
          await chmod(join(out, name), 0o755)
        }

        await requireUsable(unpinned, out, from, options.signal)
      }

      await cache.produce(label, copy, options)
      return label
    },
    options.signal,
  )
}

/** Returns the label. */
const download = async (
  { version, release }: Unpinned,
  { cache, emit, options }: Work,
): Promise<string> => {
  try {
    const pin = { ...release, digest: await publishedDigest(release.url ?? '', options) }
    await programsFromReleases(cache, [pin], emit, options, {
      step: 'bundle/kubernetes',
      title: 'programs of Kubernetes',
    })

    return releaseLabel(pin)
  } catch (error) {
    if (!isProblem(error, 'download-failed')) throw error

    throw problemError(
      'kubernetes-programs-unavailable',
      { version, reason: `${error.problem.data.url}: ${error.problem.data.reason}` },
      { cause: error },
    )
  }
}

const copyOrDownload = async (
  unpinned: Unpinned,
  request: UnpinnedRequest,
  work: Work,
): Promise<Found> => {
  const { version, release } = unpinned
  const { source, folder, kubernetesDigest: expected } = request
  if (folder === undefined && source === 'modules') {
    throw problemError('kubernetes-programs-unavailable', {
      version,
      reason: '--source modules compiles only pinned versions',
    })
  }

  const from = folder === undefined ? mirrored(release.url ?? '') : resolve(folder)
  const label = await (folder === undefined
    ? download(unpinned, work)
    : copyFromDirectory(unpinned, from, work))
  const entries = await readManifest(work.cache.place(label))
  const digest = await digestOfPrograms(
    release.programs,
    (name) => entries.find(({ path }) => path === name)?.is ?? '',
  )
  if (expected !== undefined && digest !== expected) {
    throw problemError('kubernetes-programs-differ', { version, from, expected, found: digest })
  }

  if (folder === undefined) {
    await requireUsable(unpinned, work.cache.place(label), from, work.options.signal)
  }
  return { label, digest }
}

/**
 * Puts the programs of a version of Kubernetes that is not pinned into the cache, and returns their
 * label and digest. Throws kubernetes-programs-unavailable, -unusable and -differ, and
 * digest-mismatch.
 */
export const ensureUnpinned = async (
  unpinned: Unpinned,
  request: UnpinnedRequest,
  work: Work,
): Promise<Found> => {
  const { version } = unpinned
  const { source, folder, kubernetesDigest: expected } = request
  const bundles =
    folder === undefined
      ? await bundlesWithKubernetes(work.cache.root, {
          kubernetesVersion: version,
          processor: unpinned.release.processor,
        })
      : []

  const stored = bundles.map(
    (bundle): Found => ({
      label: labelAbove(bundle.binaries.kubelet ?? ''),
      digest: bundle.kubernetesDigest ?? '',
    }),
  )

  const known = stored.find(({ label, digest }) =>
    expected ? digest === expected : source !== 'releases' || !isFromDirectory(label),
  )
  if (known) return known

  return copyOrDownload(unpinned, request, work).catch((cause: unknown) => {
    const [other] = stored
    if (!expected || !other || !isProblem(cause, 'kubernetes-programs-unavailable')) throw cause

    throw problemError(
      'kubernetes-programs-differ',
      { version, from: work.cache.root, expected, found: other.digest },
      { cause },
    )
  })
}
