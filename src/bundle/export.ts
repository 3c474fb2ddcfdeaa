// `quorate bundle export`: packs the cached bundles into one tar archive for a computer without
// network access. It contains an index and the cache's artefacts, each in objects/LABEL.

import { lstat, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { getDefaultArch, toNodeArch } from '../base/architecture.js'
import { moveIntoPlace } from '../base/atomic-file.js'
import type { Emit } from '../model/event.js'
import { combineProblems, problemError } from '../model/problem.js'
import { type ArchiveIndex, indexName } from './archive-index.js'
import type { ReadyBundle } from './bundle.js'
import type { Cache } from './cache.js'
import { listLabOnlyLabels } from './lab-rootfs.js'
import { readManifest } from './manifest.js'
import { shownStep } from './progress.js'
import { listReadyBundles, readObjectDigests, readyFileName } from './ready.js'
import { asDiskFull } from './space.js'
import { runTar } from './tar-command.js'
import { verifyObjects } from './verify.js'

export interface ArchiveOptions {
  cache: Cache
  /** Directory with bundle.yaml. */
  pinsDir?: string
  emit: Emit
  signal?: AbortSignal
}

const buildIndex = async (
  cache: Cache,
  bundles: readonly { key: string; bundle: ReadyBundle }[],
  pinsDir?: string,
): Promise<ArchiveIndex> => {
  const labObjects = await readObjectDigests(
    cache.root,
    (await listLabOnlyLabels(pinsDir)).filter(cache.find),
  )
  const ready: Record<string, string> = {}
  for (const { key, bundle } of bundles) {
    const name = readyFileName(key, bundle.source)
    ready[name] = await readFile(join(cache.root, name), 'utf8')
  }

  const versions = new Set(bundles.map(({ bundle }) => bundle.kubernetesVersion))
  return {
    format: 'quorate-bundle/1',
    kubernetesVersion: [...versions].join(' and '),
    arch: toNodeArch(getDefaultArch()),
    ready,
    objects: Object.assign(labObjects, ...bundles.map(({ bundle }) => bundle.objects)),
  }
}

/** Bytes in the archive. Hard-linked files count once. */
const estimateArchiveSize = async (cache: Cache, labels: readonly string[]): Promise<number> => {
  const sizes = new Map<number, number>()
  for (const label of labels) {
    const dir = join(cache.root, 'objects', label)
    for (const entry of await readManifest(dir)) {
      if (entry.size > 0) sizes.set((await lstat(join(dir, entry.path))).ino, entry.size)
    }
  }

  return [...sizes.values()].reduce((sum, size) => sum + size, 0)
}

/**
 * Writes every complete bundle of this quorate version and the root file systems and packages of
 * labs into one archive, atomically. Compares the files in the cache with their digests first.
 * Throws cache-disk-full, digest-mismatch (several as an AggregateError), bundle-incomplete.
 */
export const exportBundle = async (
  file: string,
  { cache, pinsDir, emit, signal }: ArchiveOptions,
): Promise<{ path: string; sizeBytes: number }> => {
  const path = resolve(file)
  const bundles = await listReadyBundles(cache.root, pinsDir)
  if (bundles.length === 0) throw problemError('bundle-incomplete')

  const index = await buildIndex(cache, bundles, pinsDir)
  const problems = await verifyObjects({
    at: join(cache.root, 'objects'),
    objects: index.objects,
    emit,
    ...(signal ? { signal } : {}),
  })
  if (problems.length > 0) {
    throw combineProblems(problems)
  }

  const labels = Object.keys(index.objects).sort()
  const indexDir = await mkdtemp(join(tmpdir(), 'quorate-export-'))
  const partialPath = `${path}.${process.pid}.part`

  try {
    await writeFile(join(indexDir, indexName), JSON.stringify(index))
    const total = await estimateArchiveSize(cache, labels)
    const objects = labels.map((label) => `objects/${label}`)

    await shownStep(emit, 'bundle/export', 'archive', (reportProgress) =>
      runTar(
        ['-cf', partialPath, '-C', indexDir, indexName, '-C', cache.root, ...objects],
        total,
        reportProgress,
        signal,
      ),
    )

    await moveIntoPlace(partialPath, path)
    return { path, sizeBytes: (await stat(path)).size }
  } catch (error) {
    throw asDiskFull(error, path)
  } finally {
    await rm(partialPath, { force: true })
    await rm(indexDir, { recursive: true, force: true })
  }
}
