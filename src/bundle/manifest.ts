import type { Stats } from 'node:fs'
import { lstat, readdir, readFile, readlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { digestOfFile } from '../base/file-digest.js'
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

const ownerOf = ({ uid, gid }: Stats): string => `${uid}:${gid}`

const entryOf = async (
  root: string,
  path: string,
  signal?: AbortSignal,
): Promise<ManifestEntry> => {
  const at = join(root, path)
  const s = await lstat(at)
  const common = { path, mode: s.mode & 0o7777, owner: ownerOf(s) }
  if (s.isSymbolicLink()) return { ...common, kind: 'l', size: 0, is: await readlink(at) }
  if (s.isDirectory()) return { ...common, kind: 'd', size: 0, is: '' }
  if (!s.isFile()) return { ...common, kind: 'o', size: 0, is: '' }

  return { ...common, kind: 'f', size: s.size, is: await digestOfFile(at, signal) }
}

/**
 * A root file system has 10,000 small files. One after another, most of the time would be spent
 * waiting for other threads.
 */
const filesAtOnce = 32

/** Every entry below a directory with its digest, sorted by path. Omits the list itself. */
export const listTree = async (root: string, signal?: AbortSignal): Promise<ManifestEntry[]> => {
  const all: ManifestEntry[] = []

  const walk = async (directory: string): Promise<void> => {
    const names = (await readdir(join(root, directory)))
      .sort()
      .filter((name) => directory !== '' || name !== manifestName)

    for (let at = 0; at < names.length; at += filesAtOnce) {
      signal?.throwIfAborted()
      const entries = names
        .slice(at, at + filesAtOnce)
        .map((name) => entryOf(root, join(directory, name), signal))
      for (const entry of await Promise.all(entries)) {
        all.push(entry)
        if (entry.kind === 'd') await walk(entry.path)
      }
    }
  }

  await walk('')
  return all
}

export const writeManifest = async (root: string, signal?: AbortSignal): Promise<void> =>
  writeFile(join(root, manifestName), JSON.stringify(await listTree(root, signal)))

export const readManifest = async (root: string): Promise<ManifestEntry[]> =>
  JSON.parse(await readFile(join(root, manifestName), 'utf8')) as ManifestEntry[]

/** Writes the present owners of the files into the list of a tree. */
export const recordOwners = async (root: string): Promise<void> => {
  const withOwner = async (entry: ManifestEntry): Promise<ManifestEntry> => ({
    ...entry,
    owner: ownerOf(await lstat(join(root, entry.path))),
  })

  await writeFile(
    join(root, manifestName),
    JSON.stringify(await Promise.all((await readManifest(root)).map(withOwner))),
  )
}

const shown = (entry: ManifestEntry | undefined): string =>
  entry === undefined
    ? 'nothing'
    : `${entry.kind} ${entry.mode.toString(8)} ${entry.owner} ${entry.is.slice(0, 16)}`.trim()

/**
 * Compares a tree with its list. Returns a Problem digest-mismatch for each entry that differs, is
 * missing or was added. `label` names the tree in them.
 */
export const compareTree = async (
  root: string,
  label: string,
  expected: readonly ManifestEntry[],
  { anyOwner, signal }: { anyOwner?: boolean | undefined; signal?: AbortSignal | undefined } = {},
): Promise<Problem[]> => {
  const want = new Map(expected.map((e) => [e.path, e]))
  const have = new Map((await listTree(root, signal)).map((e) => [e.path, e]))
  const problems: Problem[] = []

  for (const path of [...new Set([...want.keys(), ...have.keys()])].sort()) {
    const [w, h] = [want.get(path), have.get(path)]
    if (JSON.stringify(anyOwner && w && h ? { ...w, owner: h.owner } : w) === JSON.stringify(h)) {
      continue
    }

    problems.push(
      problem('digest-mismatch', { name: `${label}/${path}`, expected: shown(w), found: shown(h) }),
    )
  }

  return problems
}
