// Validates an archive from `quorate bundle export` before it is imported. The archive contains an
// index, followed by cached build artefacts ("objects"), each in a directory objects/LABEL.

import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { describeError } from '../base/describe-error.js'
import { inputLimits } from '../base/input-limits.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { readTar } from './tar-read.js'

/** First entry of an archive: lists the content and its digests. */
export interface ArchiveIndex {
  format: 'quorate-bundle/1'
  kubernetesVersion: string
  /**
   * Architecture of the lab parts, and of bundles that record none, spelled as in process.arch.
   */
  arch: string
  /** The content of each ready-*.json file by name. Such a file describes one complete bundle. */
  ready: Record<string, string>
  /**
   * sha256 of each object's list of digests, by label. The list contains the digest of every file.
   */
  objects: Record<string, string>
}

export const indexName = 'quorate-bundle.json'

const isIndex = (value: unknown): value is ArchiveIndex => {
  if (typeof value !== 'object' || value === null) return false

  const { format, ready, objects } = value as Partial<ArchiveIndex>
  const isStringRecord = (record: unknown): boolean =>
    typeof record === 'object' &&
    record !== null &&
    Object.values(record).every((item) => typeof item === 'string')

  return format === 'quorate-bundle/1' && isStringRecord(ready) && isStringRecord(objects)
}

/** Valid labels and names of ready files. They cannot lead out of a directory. */
const labelPattern = /^[a-z0-9][a-z0-9-]*$/
const readyFilePattern = /^ready-[0-9a-f]+-(modules|releases)\.json$/

const isCompressed = (path: string): Promise<boolean> =>
  buffer(createReadStream(path, { end: 1 })).then(
    (start) => start.toString('hex') === '1f8b',
    fallBackTo(false),
  )

/**
 * Reads the index of an archive and checks all names up to its end. Throws invalid-bundle-archive
 * if quorate did not create the archive, if it is incomplete, or if a name would be written outside
 * of the listed objects, directly or through a link.
 */
export const readBundleArchive = async (
  path: string,
  signal?: AbortSignal,
): Promise<ArchiveIndex> => {
  const refuse = (reason: string, cause?: unknown): never => {
    throw problemError('invalid-bundle-archive', { path, reason }, { cause })
  }

  const links = new Set<string>()
  let index: ArchiveIndex | undefined
  try {
    for await (const entry of readTar(createReadStream(path, { highWaterMark: 4 << 20 }))) {
      signal?.throwIfAborted()
      if (!index) {
        if (entry.path !== indexName || entry.size > inputLimits.indexBytes) {
          return refuse(`it does not begin with ${indexName}`)
        }

        index = parseIndex(await buffer(entry.body), refuse)
        continue
      }

      const parts = entry.path.replace(/\/$/, '').split('/')
      const [top, label = ''] = parts
      const isListed = top === 'objects' && label in index.objects
      const isUnsafe = parts.some((part) => part === '' || part === '.' || part === '..')
      if (!isListed || isUnsafe) {
        return refuse(`the name "${entry.path}" is not of an object that it lists`)
      }

      for (let depth = 2; depth < parts.length; depth++) {
        if (links.has(parts.slice(0, depth).join('/'))) {
          return refuse(`the name "${entry.path}" leads through a link`)
        }
      }

      if (entry.type === 'symlink') links.add(parts.join('/'))
    }
  } catch (error) {
    signal?.throwIfAborted()
    if (error instanceof Error && error.name === 'ProblemError') throw error
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') {
      return refuse('there is no such file', error)
    }

    if (!index && (await isCompressed(path)))
      return refuse('it is compressed; run gunzip first', error)

    return refuse(describeError(error), error)
  }

  return index ?? refuse('it is empty')
}

const parseIndex = (content: Buffer, refuse: (reason: string) => never): ArchiveIndex => {
  let value: unknown
  try {
    value = JSON.parse(content.toString('utf8'))
  } catch (error) {
    discardError(error)
    return refuse('its index is damaged')
  }

  if (!isIndex(value)) return refuse('its index is of another format')

  const invalidNames = [
    ...Object.keys(value.objects).filter((label) => !labelPattern.test(label)),
    ...Object.keys(value.ready).filter((key) => !readyFilePattern.test(key)),
  ]
  if (invalidNames.length > 0) return refuse(`the name "${invalidNames[0]}" in its index`)

  return value
}
