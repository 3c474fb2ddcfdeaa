// Writes and verifies the manifest.json of a cached build artefact, which lists every file with its
// mode, owner and digest.

import type { Stats } from 'node:fs'
import { lstat, readdir, readFile, readlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { computeFileDigest } from '../base/file-digest.js'
import { type Problem, problem } from '../model/problem.js'

/**
 * One entry of a tree: f file, d directory, l symbolic link, o other. `is` = sha256 of a file,
 * target of a link.
 */
export interface ManifestEntry {
  path: string
  kind: 'f' | 'd' | 'l' | 'o'
  mode: number
  owner: string
  size: number
  is: string
}

export const manifestName = 'manifest.json'

const formatOwner = ({ uid, gid }: Stats): string => `${uid}:${gid}`

const readEntry = async (
  root: string,
  path: string,
  signal?: AbortSignal,
): Promise<ManifestEntry> => {
  const fullPath = join(root, path)
  const stats = await lstat(fullPath)
  const common = { path, mode: stats.mode & 0o7777, owner: formatOwner(stats) }
  if (stats.isSymbolicLink()) return { ...common, kind: 'l', size: 0, is: await readlink(fullPath) }
  if (stats.isDirectory()) return { ...common, kind: 'd', size: 0, is: '' }
  if (!stats.isFile()) return { ...common, kind: 'o', size: 0, is: '' }

  return { ...common, kind: 'f', size: stats.size, is: await computeFileDigest(fullPath, signal) }
}

/**
 * A root file system has 10,000 small files. Reading them one by one would spend most of the time
 * waiting for the thread pool.
 */
const batchSize = 32

/** Every entry below a directory with its digest, sorted by path. Omits the manifest itself. */
export const listTree = async (root: string, signal?: AbortSignal): Promise<ManifestEntry[]> => {
  const treeEntries: ManifestEntry[] = []

  const walk = async (directory: string): Promise<void> => {
    const names = (await readdir(join(root, directory)))
      .sort()
      .filter((name) => directory !== '' || name !== manifestName)

    for (let offset = 0; offset < names.length; offset += batchSize) {
      signal?.throwIfAborted()
      const entries = names
        .slice(offset, offset + batchSize)
        .map((name) => readEntry(root, join(directory, name), signal))
      for (const entry of await Promise.all(entries)) {
        treeEntries.push(entry)
        if (entry.kind === 'd') await walk(entry.path)
      }
    }
  }

  await walk('')
  return treeEntries
}

export const writeManifest = async (root: string, signal?: AbortSignal): Promise<void> =>
  writeFile(join(root, manifestName), JSON.stringify(await listTree(root, signal)))

export const readManifest = async (root: string): Promise<ManifestEntry[]> =>
  JSON.parse(await readFile(join(root, manifestName), 'utf8')) as ManifestEntry[]

/** Updates a tree's manifest with the current owners of its files. */
export const recordOwners = async (root: string): Promise<void> => {
  const withOwner = async (entry: ManifestEntry): Promise<ManifestEntry> => ({
    ...entry,
    owner: formatOwner(await lstat(join(root, entry.path))),
  })

  await writeFile(
    join(root, manifestName),
    JSON.stringify(await Promise.all((await readManifest(root)).map(withOwner))),
  )
}

const formatEntry = (entry: ManifestEntry | undefined): string =>
  entry === undefined
    ? 'nothing'
    : `${entry.kind} ${entry.mode.toString(8)} ${entry.owner} ${entry.is.slice(0, 16)}`.trim()

/**
 * Compares a tree with its manifest. Returns a digest-mismatch problem for each entry that differs,
 * is missing or was added. `label` names the tree in them.
 */
export const compareTree = async (
  root: string,
  label: string,
  expected: readonly ManifestEntry[],
  { anyOwner, signal }: { anyOwner?: boolean | undefined; signal?: AbortSignal | undefined } = {},
): Promise<Problem[]> => {
  const expectedByPath = new Map(expected.map((entry) => [entry.path, entry]))
  const actualByPath = new Map((await listTree(root, signal)).map((entry) => [entry.path, entry]))
  const problems: Problem[] = []

  for (const path of [...new Set([...expectedByPath.keys(), ...actualByPath.keys()])].sort()) {
    const expectedEntry = expectedByPath.get(path)
    const actualEntry = actualByPath.get(path)
    const acceptedEntry =
      anyOwner && expectedEntry && actualEntry
        ? { ...expectedEntry, owner: actualEntry.owner }
        : expectedEntry
    if (JSON.stringify(acceptedEntry) === JSON.stringify(actualEntry)) continue

    problems.push(
      problem('digest-mismatch', {
        name: `${label}/${path}`,
        expected: formatEntry(expectedEntry),
        found: formatEntry(actualEntry),
      }),
    )
  }

  return problems
}
