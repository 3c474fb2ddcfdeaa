import { existsSync } from 'node:fs'
import { lstat, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import type { Cache } from './cache.js'
import { labLabels } from './lab-rootfs.js'
import { readyBundles, readyName } from './ready.js'

export interface Pruned {
  /** Labels of the artefacts that are not used. */
  names: string[]
  /** What their deletion frees. */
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

const mounts = '/proc/self/mounts'

/** Younger artefacts stay, because a build that still runs may need them. */
const keptMs = 3 * 3_600_000

/**
 * Bytes that are freed if these directories are deleted. Many files have several names, and some of
 * these may be outside.
 */
const sizeOf = async (directories: readonly string[]): Promise<number> => {
  const namesOf = new Map<number, number>()
  let freed = 0
  for (const directory of directories) {
    for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue

      const { ino, nlink, blocks } = await lstat(join(entry.parentPath, entry.name))
      const names = (namesOf.get(ino) ?? 0) + 1
      namesOf.set(ino, names)
      if (names === nlink) freed += blocks * 512
    }
  }

  return freed
}

/**
 * Deletes the artefacts that neither a finished bundle of these pins nor a lab uses: those of
 * earlier releases of quorate. Running machines use them as lower layers of their root, which must
 * not change, so every mount of this computer is checked as well.
 */
export const pruneCache = async (
  cache: Cache,
  { used, pinsDir, dryRun = false }: PruneOptions,
): Promise<Pruned> => {
  const objects = join(cache.root, 'objects')
  const ready = await readyBundles(cache.root, pinsDir)
  const ofBundles = ready.flatMap(({ bundle }) => Object.keys(bundle.objects))
  const needed = new Set([...ofBundles, ...(await labLabels(pinsDir))])
  const paths = [...used, existsSync(mounts) ? await readFile(mounts, 'utf8') : '']
  const names: string[] = []

  for (const label of (await readdir(objects).catch(fallBackTo([]))).sort()) {
    const { mtimeMs } = await lstat(join(objects, label))
    const isUsed = needed.has(label) || paths.some((path) => path.includes(`${objects}/${label}/`))
    if (!isUsed && Date.now() - mtimeMs > keptMs) names.push(label)
  }

  const pruned = { names, bytes: await sizeOf(names.map((label) => join(objects, label))) }
  if (dryRun) return pruned

  const known = ready.map(({ key, bundle }) => readyName(key, bundle.source))
  for (const name of await readdir(cache.root).catch(fallBackTo([]))) {
    if (/^ready-.*\.json$/.test(name) && !known.includes(name)) {
      await rm(join(cache.root, name), { force: true })
    }
  }

  for (const label of names) await cache.remove(label)
  return pruned
}
