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
import { describeError } from '../base/reason.js'
import { problemError } from '../model/problem.js'
import type { DiscoveredHost, Discovery } from '../model/survey.js'
import { hostsOfPaths, isInsideAny } from './hosts-of-paths.js'
import { limits, tooLarge } from './limits.js'
import { printable } from './printable.js'

interface Entry {
  /** As the user would type it. */
  path: string
  absolute: string
  stats: Stats
  /** The file that a link names. */
  target?: string
  isFound?: true
}

const whyNot = (error: unknown): string =>
  getSystemErrorMap().get((error as { errno?: number }).errno ?? 0)?.[1] ?? describeError(error)

const beyond = (limit: string): Error => problemError('doctor-input-too-large', { limit })

/**
 * Lists the files below the given paths without reading one, so that too many are refused at once.
 */
const listFiles = (
  given: readonly Entry[],
  skip: (path: string, reason: string) => void,
): Entry[] => {
  const trees = given
    .filter(({ stats }) => stats.isDirectory() || stats.isFile())
    .map(({ absolute }) => realpathSync(absolute))
  const files = new Map<string, Entry>()
  let count = 0

  const namesIn = (absolute: string): Dirent[] => {
    const directory = opendirSync(absolute)
    const names: Dirent[] = []
    try {
      for (
        let one = directory.readSync();
        one && ++count <= limits.entries;
        one = directory.readSync()
      ) {
        names.push(one)
      }
    } finally {
      directory.closeSync()
    }

    return names.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  const visit = (parent: Entry, name: Dirent, depth: number): void => {
    const [path, absolute] = [join(parent.path, name.name), join(parent.absolute, name.name)]
    if (['.git', 'node_modules'].includes(name.name)) return

    const target = name.isSymbolicLink() ? realpathSync(absolute) : undefined
    // In a copy of another host's files, an absolute link would lead to the files of this computer.
    if (target && !isInsideAny(target, trees)) {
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

  const orSkip = (path: string, work: () => void): void => {
    try {
      work()
    } catch (error) {
      skip(path, `it cannot be read: ${whyNot(error)}`)
    }
  }

  const walk = (directory: Entry, depth: number): void => {
    if (depth > limits.folderDepth) {
      return void skip(directory.path, `it is more than ${limits.folderDepth} folders deep`)
    }

    for (const name of namesIn(directory.absolute)) {
      if (count <= limits.entries) {
        orSkip(join(directory.path, name.name), () => visit(directory, name, depth))
      }
    }
  }

  for (const entry of given) {
    if (entry.stats.isDirectory()) orSkip(entry.path, () => walk(entry, 0))
    else files.set(entry.absolute, entry)
  }

  if (count > limits.entries) throw beyond(`${limits.entries} files and directories`)

  return [...files.values()]
}

/** A pipe, as in `<(ssh HOST cat FILE)`, has no size, so one byte more than the limit is read. */
const bytesOf = async (
  { absolute, stats }: Entry,
  signal: AbortSignal | undefined,
): Promise<Buffer> =>
  stats.isFile() && stats.size > 0
    ? readFileSync(absolute)
    : Buffer.concat(await createReadStream(absolute, { end: limits.fileBytes, signal }).toArray())

const noText = 'it is not a text file'

const ofOtherKind =
  /\.(png|jpe?g|gif|svg|webp|ico|pdf|docx|pptx|xlsx|mp4|zip|tar|t?gz|xz|bz2|deb|rpm|iso|jar|woff2?|ttf)$/i

const whyNoText = (bytes: Buffer): string | undefined => {
  if (bytes.length > limits.fileBytes) return tooLarge
  if (['fffe', 'feff'].includes(bytes.toString('hex', 0, 2))) {
    return 'it is in UTF-16; save it as UTF-8'
  }
  if (bytes.includes(0)) return noText

  return bytes.includes('\r') && !bytes.includes('\n')
    ? 'its lines end with CR alone; save it with LF'
    : undefined
}

/**
 * Reads files and directories. Throws if a path does not exist or the whole is beyond the limits;
 * names single files that it leaves out.
 */
export const readPaths = async (
  paths: readonly string[],
  cwd: string,
  signal?: AbortSignal,
): Promise<Discovery> => {
  const unexamined: Discovery['unexamined'] = []
  const skip = (what: string, reason: string): void => void unexamined.push({ what, reason })
  const given = paths.map((path): Entry => {
    try {
      return {
        path: normalize(path),
        absolute: resolve(cwd, path),
        stats: statSync(path && resolve(cwd, path)),
      }
    } catch (cause) {
      throw problemError(
        'doctor-path-unreadable',
        { path: printable(path), reason: whyNot(cause) },
        { cause },
      )
    }
  })

  const all = listFiles(given, skip)
  const listed = all.filter(({ path, isFound }) => !(isFound && ofOtherKind.test(path)))
  let unrelated = all.length - listed.length
  const totalBytes = listed.reduce(
    (sum, { stats }) => sum + (stats.size > limits.fileBytes ? 0 : stats.size),
    0,
  )
  if (totalBytes > limits.totalBytes) throw beyond(`${limits.totalBytes / 2 ** 20} MiB`)

  const names = hostsOfPaths(
    listed.map(({ absolute }) => absolute),
    given.map(({ absolute, stats }) => (stats.isDirectory() ? absolute : dirname(absolute))),
  )

  // A file with a link on the same host, as in sites-enabled, is read once: under the name that
  // includes use.
  const linked = new Set(
    listed.flatMap(({ target }, i) => (target ? [`${names[i]}\0${target}`] : [])),
  )
  const hosts = new Map<string, DiscoveredHost>()

  for (const [i, entry] of listed.entries()) {
    const name = names[i] ?? ''
    try {
      if (
        linked.size > 0 &&
        !entry.target &&
        entry.stats.isFile() &&
        linked.has(`${name}\0${realpathSync(entry.absolute)}`)
      ) {
        continue
      }

      const bytes = entry.stats.size > limits.fileBytes ? undefined : await bytesOf(entry, signal)
      const reason = bytes && whyNoText(bytes)
      if (reason === noText && entry.isFound) {
        unrelated++
      } else if (!bytes || reason) {
        skip(entry.path, reason ?? tooLarge)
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
      skip(entry.path, `it cannot be read: ${whyNot(error)}`)
    }
  }

  return { hosts: [...hosts.values()], unexamined, unrelated }
}
