import { lstat, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { moveIntoPlace } from '../base/atomic-file.js'
import { defaultProcessor, nodeArch } from '../base/processor.js'
import type { Emit } from '../model/event.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type ArchiveIndex, indexName } from './archive-index.js'
import type { ReadyBundle } from './bundle.js'
import type { Cache } from './cache.js'
import { labLabels } from './lab-rootfs.js'
import { readManifest } from './manifest.js'
import { shownStep } from './progress.js'
import { digestsOfObjects, readyBundles, readyName } from './ready.js'
import { asDiskFull } from './space.js'
import { runTar } from './tar-program.js'
import { verifyObjects } from './verify.js'

export interface ArchiveOptions {
  cache: Cache
  /** Directory with bundle.yaml. */
  pinsDir?: string
  emit: Emit
  signal?: AbortSignal
}

const indexOf = async (
  cache: Cache,
  bundles: readonly { key: string; bundle: ReadyBundle }[],
  pinsDir?: string,
): Promise<ArchiveIndex> => {
  const forLabs = await digestsOfObjects(cache.root, (await labLabels(pinsDir)).filter(cache.find))
  const ready: Record<string, string> = {}
  for (const { key, bundle } of bundles) {
    const name = readyName(key, bundle.source)
    ready[name] = await readFile(join(cache.root, name), 'utf8')
  }

  return {
    format: 'quorate-bundle/1',
    kubernetesVersion: [...new Set(bundles.map((bundle) => bundle.bundle.kubernetesVersion))].join(
      ' and ',
    ),
    arch: nodeArch(defaultProcessor()),
    ready,
    objects: Object.assign(forLabs, ...bundles.map((b) => b.bundle.objects)),
  }
}

/** Bytes in the archive. Files with several names count once. */
const sizeOf = async (cache: Cache, labels: readonly string[]): Promise<number> => {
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
 * Writes every finished bundle of these pins and the root file systems and packages of labs into
 * one archive, atomically. Compares the files in the cache with their digests first. Throws
 * cache-disk-full, digest-mismatch (several as an AggregateError), bundle-incomplete.
 */
export const exportBundle = async (
  file: string,
  { cache, pinsDir, emit, signal }: ArchiveOptions,
): Promise<{ path: string; sizeBytes: number }> => {
  const path = resolve(file)
  const bundles = await readyBundles(cache.root, pinsDir)
  if (bundles.length === 0) throw problemError('bundle-incomplete')

  const index = await indexOf(cache, bundles, pinsDir)
  const problems = await verifyObjects({
    at: join(cache.root, 'objects'),
    objects: index.objects,
    emit,
    ...(signal ? { signal } : {}),
  })
  if (problems.length > 0) {
    throw new AggregateError(problems.map((problem) => new ProblemError(problem)))
  }

  const labels = Object.keys(index.objects).sort()
  const head = await mkdtemp(join(tmpdir(), 'quorate-export-'))
  const part = `${path}.${process.pid}.part`

  try {
    await writeFile(join(head, indexName), JSON.stringify(index))
    const total = await sizeOf(cache, labels)
    const objects = labels.map((label) => `objects/${label}`)

    await shownStep(emit, 'bundle/export', 'archive', (amount) =>
      runTar(
        ['-cf', part, '-C', head, indexName, '-C', cache.root, ...objects],
        total,
        amount,
        signal,
      ),
    )

    await moveIntoPlace(part, path)
    return { path, sizeBytes: (await stat(path)).size }
  } catch (error) {
    throw asDiskFull(error, path)
  } finally {
    await rm(part, { force: true })
    await rm(head, { recursive: true, force: true })
  }
}
