// Frees disk space in the bundle cache. A label is the name of an artefact's directory there.

import { existsSync } from 'node:fs'
import { lstat, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import type { Cache } from './cache.js'
import { listCompressedLabels } from './compressed.js'
import { listLabOnlyLabels } from './lab-rootfs.js'
import { listReadyBundles, readyFileName } from './ready.js'
import { listUsableBundles } from './reuse.js'

export interface CachePruneResult {
  /** Labels of the artefacts that are not used. */
  names: string[]
  /** Bytes that deleting them frees. */
  bytes: number
}

export interface PruneOptions {
  /** Paths in the cache that existing labs use, also if their machines do not run. */
  used: readonly string[]
  /** Directory with bundle.yaml. */
  pinsDir?: string
  /** Delete nothing. */
  dryRun?: boolean
}

const mountsPath = '/proc/self/mounts'

/** Younger artefacts stay, because a build that still runs may need them. */
const minAgeMs = 3 * 3_600_000

/**
 * Counts the bytes that deleting these directories frees. A file counts only if all its hard links
 * are inside them.
 */
const countFreedBytes = async (directories: readonly string[]): Promise<number> => {
  const linksByInode = new Map<number, number>()
  let freedBytes = 0
  for (const directory of directories) {
    for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue

      const { ino, nlink, blocks } = await lstat(join(entry.parentPath, entry.name))
      const linkCount = (linksByInode.get(ino) ?? 0) + 1
      linksByInode.set(ino, linkCount)
      if (linkCount === nlink) freedBytes += blocks * 512
    }
  }

  return freedBytes
}

/**
 * Deletes the artefacts that belong neither to a bundle that this release can use nor to a lab. Artefacts
 * that appear in the mount table also stay, because running lab machines use them as overlay
 * layers, which must not change.
 */
export const pruneCache = async (
  cache: Cache,
  { used, pinsDir, dryRun = false }: PruneOptions,
): Promise<CachePruneResult> => {
  const objectsDir = join(cache.root, 'objects')
  const currentBundles = await listReadyBundles(cache.root, pinsDir)
  // A cluster that an earlier release has built still needs its bundle, until it is upgraded.
  const ready = [...currentBundles, ...(await listUsableBundles(cache.root, pinsDir))]
  const bundleLabels = ready.flatMap(({ bundle }) => Object.keys(bundle.objects))
  const neededLabels = new Set([
    ...bundleLabels,
    ...(await listCompressedLabels(cache, bundleLabels)),
    ...(await listLabOnlyLabels(pinsDir)),
  ])
  const paths = [...used, existsSync(mountsPath) ? await readFile(mountsPath, 'utf8') : '']
  const names: string[] = []

  for (const label of (await readdir(objectsDir).catch(fallBackTo([]))).sort()) {
    const { mtimeMs } = await lstat(join(objectsDir, label))
    const isUsed =
      neededLabels.has(label) || paths.some((path) => path.includes(`${objectsDir}/${label}/`))
    if (!isUsed && Date.now() - mtimeMs > minAgeMs) names.push(label)
  }

  const result = {
    names,
    bytes: await countFreedBytes(names.map((label) => join(objectsDir, label))),
  }
  if (dryRun) return result

  const currentReadyFiles = ready.map(({ key, bundle }) => readyFileName(key, bundle.source))
  for (const name of await readdir(cache.root).catch(fallBackTo([]))) {
    if (/^ready-.*\.json$/.test(name) && !currentReadyFiles.includes(name)) {
      await rm(join(cache.root, name), { force: true })
    }
  }

  for (const label of names) await cache.remove(label)
  return result
}
