// Reads the local files and directories given to `quorate doctor`, within the input limits.

import {
  createReadStream,
  type Dirent,
  opendirSync,
  readFileSync,
  realpathSync,
  type Stats,
  statSync,
} from 'node:fs'
import { dirname, join, normalize, resolve } from 'node:path'
import { getSystemErrorMap } from 'node:util'
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'
import { describeError } from '../base/describe-error.js'
import { escapeUnprintable } from '../base/printable.js'
import type { DiscoveredHost, Discovery } from '../model/discovery.js'
import { problemError } from '../model/problem.js'
import { inferHostsFromPaths, isInsideAny } from './infer-hosts.js'
import { fileTooLargeReason, limits } from './limits.js'

interface Entry {
  /** The path as the user would type it. */
  path: string
  absolute: string
  stats: Stats
  /** The resolved path, if this is a symbolic link. */
  target?: string
  /** True if the file was found in a directory instead of being named by the user. */
  isFound?: true
}

const describeFileError = (error: unknown): string =>
  getSystemErrorMap().get((error as { errno?: number }).errno ?? 0)?.[1] ?? describeError(error)

const createLimitError = (limit: string): Error => problemError('doctor-input-too-large', { limit })

/**
 * Lists the files below the given paths without reading any, so that too many are refused at once.
 */
const listFiles = (
  roots: readonly Entry[],
  skip: (path: string, reason: string) => void,
): Entry[] => {
  const realRoots = roots
    .filter(({ stats }) => stats.isDirectory() || stats.isFile())
    .map(({ absolute }) => realpathSync(absolute))
  const files = new Map<string, Entry>()
  let entryCount = 0

  const readDirectory = (absolute: string): Dirent[] => {
    const directory = opendirSync(absolute)
    const entries: Dirent[] = []
    try {
      let entry = directory.readSync()
      while (entry && ++entryCount <= limits.entries) {
        entries.push(entry)
        entry = directory.readSync()
      }
    } finally {
      directory.closeSync()
    }

    return entries.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  const visit = (parent: Entry, child: Dirent, depth: number): void => {
    const path = join(parent.path, child.name)
    const absolute = join(parent.absolute, child.name)
    if (['.git', 'node_modules'].includes(child.name)) return

    const target = child.isSymbolicLink() ? realpathSync(absolute) : undefined
    // In a copy of another host's files, an absolute link would lead to the files of this computer.
    if (target && !isInsideAny(target, realRoots)) {
      return void skip(path, 'it is a link that leads out of the given paths')
    }

    const stats = statSync(absolute)
    if (target && (stats.isDirectory() || /\.(wants|requires)$/.test(parent.path))) {
      return void skip(path, 'it is a link to what is read under its own name')
    }

    if (stats.isDirectory()) {
      walk({ path, absolute, stats }, depth + 1)
    } else if (stats.isFile()) {
      files.set(absolute, { path, absolute, stats, isFound: true, ...(target ? { target } : {}) })
    } else {
      skip(path, 'it is not a regular file')
    }
  }

  const skipOnError = (path: string, action: () => void): void => {
    try {
      action()
    } catch (error) {
      skip(path, `it cannot be read: ${describeFileError(error)}`)
    }
  }

  const walk = (directory: Entry, depth: number): void => {
    if (depth > limits.directoryDepth) {
      return void skip(directory.path, `it is more than ${limits.directoryDepth} directories deep`)
    }

    for (const child of readDirectory(directory.absolute)) {
      if (entryCount <= limits.entries) {
        skipOnError(join(directory.path, child.name), () => visit(directory, child, depth))
      }
    }
  }

  for (const entry of roots) {
    if (entry.stats.isDirectory()) skipOnError(entry.path, () => walk(entry, 0))
    else files.set(entry.absolute, entry)
  }

  if (entryCount > limits.entries) throw createLimitError(`${limits.entries} files and directories`)

  return [...files.values()]
}

/** A pipe, as in `<(ssh HOST cat FILE)`, has no size, so one byte more than the limit is read. */
const readBytes = async (
  { absolute, stats }: Entry,
  signal: AbortSignal | undefined,
): Promise<Buffer> =>
  stats.isFile() && stats.size > 0
    ? readFileSync(absolute)
    : Buffer.concat(await createReadStream(absolute, { end: limits.fileBytes, signal }).toArray())

const notTextReason = 'it is not a text file'

const ignoredExtensions =
  /\.(png|jpe?g|gif|svg|webp|ico|pdf|docx|pptx|xlsx|mp4|zip|tar|t?gz|xz|bz2|deb|rpm|iso|jar|woff2?|ttf)$/i

const findEncodingProblem = (bytes: Buffer): string | undefined => {
  if (bytes.length > limits.fileBytes) return fileTooLargeReason
  // haproxy, keepalived and systemd would not read it.
  if (getBOMEncoding(bytes)?.startsWith('utf-16')) return 'it is in UTF-16; save it as UTF-8'
  if (bytes.includes(0)) return notTextReason

  return bytes.includes('\r') && !bytes.includes('\n')
    ? 'its lines end with CR alone; save it with LF'
    : undefined
}

/**
 * Reads the files and directories given to doctor, grouped by host. Throws if a path does not exist
 * or the input exceeds the limits. Skipped files are listed in `unexamined`.
 */
export const readPaths = async (
  paths: readonly string[],
  cwd: string,
  signal?: AbortSignal,
): Promise<Discovery> => {
  const unexamined: Discovery['unexamined'] = []
  const skip = (path: string, reason: string): void => void unexamined.push({ what: path, reason })
  const roots = paths.map((path): Entry => {
    try {
      return {
        path: normalize(path),
        absolute: resolve(cwd, path),
        stats: statSync(path && resolve(cwd, path)),
      }
    } catch (cause) {
      throw problemError(
        'doctor-path-unreadable',
        { path: escapeUnprintable(path), reason: describeFileError(cause) },
        { cause },
      )
    }
  })

  const allFiles = listFiles(roots, skip)
  const candidates = allFiles.filter(
    ({ path, isFound }) => !(isFound && ignoredExtensions.test(path)),
  )
  let unrelated = allFiles.length - candidates.length
  const totalBytes = candidates.reduce(
    (sum, { stats }) => sum + (stats.size > limits.fileBytes ? 0 : stats.size),
    0,
  )
  if (totalBytes > limits.totalBytes) throw createLimitError(`${limits.totalBytes / 2 ** 20} MiB`)

  const hostNames = inferHostsFromPaths(
    candidates.map(({ absolute }) => absolute),
    roots.map(({ absolute, stats }) => (stats.isDirectory() ? absolute : dirname(absolute))),
  )

  // A file that is symlinked on the same host, as in sites-enabled, is read only through the link,
  // because that is the name that includes use.
  const linkTargets = new Set(
    candidates.flatMap(({ target }, i) => (target ? [`${hostNames[i]}\0${target}`] : [])),
  )
  const hosts = new Map<string, DiscoveredHost>()

  for (const [i, entry] of candidates.entries()) {
    const name = hostNames[i] ?? ''
    try {
      const isReadThroughLink =
        linkTargets.size > 0 &&
        !entry.target &&
        entry.stats.isFile() &&
        linkTargets.has(`${name}\0${realpathSync(entry.absolute)}`)
      if (isReadThroughLink) continue

      const bytes = entry.stats.size > limits.fileBytes ? undefined : await readBytes(entry, signal)
      const reason = bytes && findEncodingProblem(bytes)
      if (reason === notTextReason && entry.isFound) {
        unrelated++
      } else if (!bytes || reason) {
        skip(entry.path, reason ?? fileTooLargeReason)
      } else {
        const host = hosts.get(name) ?? { name, files: [] }
        hosts.set(name, host)
        host.files.push({
          path: entry.path,
          text: bytes.toString('utf8'),
          ...(entry.isFound && { isFound: true }),
        })
      }
    } catch (error) {
      signal?.throwIfAborted()
      skip(entry.path, `it cannot be read: ${describeFileError(error)}`)
    }
  }

  return { hosts: [...hosts.values()], unexamined, unrelated }
}
