// The local build cache, shared by concurrent quorate processes. Each artefact (binaries, an image,
// a root file system) is a directory objects/LABEL. The label is NAME-KEY, where KEY is a hash of
// the build inputs. An artefact is complete once it has a manifest, which lists its files' digests.

import { existsSync } from 'node:fs'
import {
  chmod,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { isLinux } from '../base/architecture.js'
import { syncPath } from '../base/atomic-file.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { runProcess } from '../machine/process.js'
import { type ProcessLock, tryProcessLock } from '../machine/process-lock.js'
import { manifestName, writeManifest } from './manifest.js'

/**
 * $QUORATE_CACHE, default ~/.cache/quorate. You can delete it while no lab and no build runs:
 * quorate creates all of it again.
 */
export const cacheRoot = (): string =>
  process.env.QUORATE_CACHE || join(homedir(), '.cache', 'quorate')

export interface ProduceOptions {
  signal?: AbortSignal
  /**
   * Called once before waiting for another process that builds the same artefact. `holder` is, for
   * example, "quorate, process 123, since 06:12:01".
   */
  waiting?: (holder: string) => void
}

/** Stores build artefacts on disk, each in a directory named by its label. */
export interface Cache {
  root: string
  /** Directory that an artefact has when it is finished. */
  getPath(label: string): string
  /**
   * Waits until other tasks have produced these artefacts. It has no timeout of its own, so a
   * failing producer must abort the signal.
   */
  waitFor(labels: readonly string[], signal: AbortSignal): Promise<void>
  /** Directory of a finished artefact, or undefined. `label` is NAME-KEY. */
  find(label: string): string | undefined
  /**
   * Returns the directory of an artefact and creates it if it does not exist. `build` fills a
   * temporary directory. The directory is renamed to its final path only when its manifest
   * is complete and everything is on disk, so the remains of a killed build are never used. If two
   * builds run at once, the second waits and uses the result of the first.
   */
  produce(
    label: string,
    build: (dir: string) => Promise<void>,
    options?: ProduceOptions,
  ): Promise<string>
  /**
   * Moves a finished directory with its manifest, on the same disk, into the cache. An existing
   * artefact stays, because machines may use it.
   */
  adopt(label: string, dir: string, options?: ProduceOptions): Promise<string>
  /**
   * Provides a temporary directory on the cache's disk. Only one process at a time can use it for a
   * label.
   */
  scratch<T>(label: string, work: (dir: string) => Promise<T>, options?: ProduceOptions): Promise<T>
  /** Deletes an artefact. If this is interrupted, `removeLeftovers` deletes the rest. */
  remove(label: string): Promise<void>
  /** Removes the remains of killed builds, and old downloads. */
  removeLeftovers(): Promise<void>
}

export const openCache = (root: string = cacheRoot()): Cache => {
  const getPath = (label: string): string => join(root, 'objects', label)
  const find = (label: string): string | undefined =>
    existsSync(join(getPath(label), manifestName)) ? getPath(label) : undefined

  const scratch = <T>(
    label: string,
    work: (dir: string) => Promise<T>,
    options: ProduceOptions = {},
  ): Promise<T> => withLock(root, label, options, () => withTempDirectory(root, label, work))

  return {
    root,
    getPath,
    find,
    waitFor: async (labels, signal) => {
      await until(
        { waitsFor: null, everyMs: 100, withinMs: Infinity, signal },
        async () => labels.every(find) || undefined,
        () => undefined,
      )
    },
    scratch,
    produce: async (label, build, options = {}) => {
      const cachedDir = find(label)
      if (cachedDir) return cachedDir

      const buildAndStore = async (tmp: string): Promise<string> => {
        await build(tmp)
        await writeManifest(tmp, options.signal)
        await syncTree(tmp)
        return moveTo(tmp, getPath(label))
      }

      return withLock(
        root,
        label,
        options,
        async () => find(label) ?? (await withTempDirectory(root, label, buildAndStore)),
      )
    },
    adopt: async (label, dir, options = {}) =>
      find(label) ??
      withLock(root, label, options, async () => find(label) ?? moveTo(dir, getPath(label))),
    remove: async (label) => {
      const trashPath = join(root, 'tmp', `${label}.unused`)
      await mkdir(dirname(trashPath), { recursive: true })
      await rename(getPath(label), trashPath)
      await rm(trashPath, { recursive: true, force: true })
    },
    removeLeftovers: async () => {
      for (const name of await readdir(join(root, 'tmp')).catch(fallBackTo([]))) {
        // Names are LABEL.SUFFIX. If the label is locked, its build is still running.
        const lock = await tryProcessLock(lockName(root, name.replace(/\.[^.]*$/, '')))
        if (!lock) continue

        await rm(join(root, 'tmp', name), { recursive: true, force: true }).finally(() =>
          lock.release(),
        )
      }

      for (const name of await readdir(join(root, 'downloads')).catch(fallBackTo([]))) {
        const path = join(root, 'downloads', name)
        const { mtimeMs } = await stat(path)
        if (Date.now() - mtimeMs > downloadRetentionMs) await rm(path, { force: true })
      }
    },
  }
}

/** A partial download can be resumed for this long. */
const downloadRetentionMs = 3 * 24 * 3_600_000

const lockName = (root: string, label: string): string => `bundle ${join(root, 'objects', label)}`

/** Waits for the label's inter-process lock and runs `work` while holding it. */
const withLock = async <T>(
  root: string,
  label: string,
  { signal, waiting: onLockWait }: ProduceOptions,
  work: () => Promise<T>,
): Promise<T> => {
  const tryLock = async (): Promise<ProcessLock | undefined> => {
    const lock = await tryProcessLock(lockName(root, label))
    if (!lock) onLockWait?.(await describeLockHolder(root, label))
    onLockWait = undefined
    return lock
  }

  const lock = await until(
    { waitsFor: `another process to finish ${label}`, everyMs: 200, withinMs: Infinity, signal },
    tryLock,
    () => undefined,
  )
  return await work().finally(() => lock?.release())
}

/** The caller holds the lock of the label. */
const withTempDirectory = async <T>(
  root: string,
  label: string,
  work: (dir: string) => Promise<T>,
): Promise<T> => {
  await mkdir(join(root, 'tmp'), { recursive: true })
  // Remains of killed builds of the same label. The lock guarantees that none of them still runs.
  for (const name of await readdir(join(root, 'tmp'))) {
    if (name.startsWith(`${label}.`)) {
      await rm(join(root, 'tmp', name), { recursive: true, force: true })
    }
  }

  const ownerFile = join(root, 'tmp', `${label}.owner`)
  await writeFile(ownerFile, JSON.stringify({ pid: process.pid, since: new Date().toISOString() }))

  const tmp = await mkdtemp(join(root, 'tmp', `${label}.`))
  await chmod(tmp, 0o755)
  try {
    return await work(tmp)
  } finally {
    await rm(tmp, { recursive: true, force: true })
    await rm(ownerFile, { force: true })
  }
}

const moveTo = async (from: string, to: string): Promise<string> => {
  await mkdir(dirname(to), { recursive: true })
  // A directory without its manifest is not a finished artefact: an older version left it, or it
  // was changed by hand.
  await rm(to, { recursive: true, force: true })
  await rename(from, to)
  await syncPath(dirname(to))

  return to
}

const describeLockHolder = async (root: string, label: string): Promise<string> => {
  try {
    const { pid, since } = JSON.parse(
      await readFile(join(root, 'tmp', `${label}.owner`), 'utf8'),
    ) as { pid: number; since: string }
    return `quorate, process ${pid}, since ${since.slice(11, 19)} UTC`
  } catch (error) {
    discardError(error)
    return 'another quorate'
  }
}

/** Only the directory trees of labs have more files than this. */
const maxFilesSyncedIndividually = 200

/**
 * Syncs a few large files one by one, and a tree of many small files with its whole file system,
 * which is faster.
 */
export const syncTree = async (dir: string): Promise<void> => {
  const entries = await readdir(dir, { withFileTypes: true, recursive: true })
  if (entries.length > maxFilesSyncedIndividually && isLinux()) {
    await runProcess(['sync', '-f', dir], { timeoutMs: 300_000 })
    return
  }

  for (const entry of entries) {
    if (entry.isFile() || entry.isDirectory()) await syncPath(join(entry.parentPath, entry.name))
  }
  await syncPath(dir)
}
