import { createReadStream } from 'node:fs'
import { mkdir, readdir, rm, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { fillFile } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { discardError } from '../base/trace.js'
import { ProblemError, problemError } from '../model/problem.js'
import { bucketUrl, openBucket } from './bucket.js'
import { openSshLocation } from './ssh-location.js'

/** A directory for backups: on this computer, on another one or in a bucket. */
export interface BackupLocation {
  /** The location as the user wrote it. */
  name: string
  list(): Promise<{ name: string; bytes: number }[]>
  /**
   * Creates the directory if it is missing. Throws if it cannot be used, before a large backup is
   * created.
   */
  prepare(): Promise<void>
  /** Writes a backup, and leaves no partial file after an error. Returns its size. */
  write(name: string, source: AsyncIterable<Uint8Array>): Promise<number>
  read(name: string): AsyncIterable<Uint8Array>
  remove(name: string): Promise<void>
}

/** `host:path` or `user@host:path`, as for scp. Anything else is a local directory. */
const remotePathPattern = /^((?:[^/@:]+@)?[^/@:]+):(.+)$/

const openBackend = (text: string): BackupLocation => {
  const [, bucket, prefix = ''] = bucketUrl.exec(text) ?? []
  if (bucket !== undefined) return openBucket(text, bucket, prefix)

  const [, host, directory] = remotePathPattern.exec(text) ?? []
  return host !== undefined && directory !== undefined
    ? openSshLocation(text, host, directory)
    : openDirectory(text)
}

/**
 * Returns the backup location for a path or URL, without accessing it yet. All methods throw
 * backup-place-unusable or backup-bucket-unusable if the directory cannot be used.
 */
export const openBackupLocation = (text: string): BackupLocation => withProblems(openBackend(text))

/** Reports the errors of a location as backup-place-unusable. */
export const withProblems = (location: BackupLocation): BackupLocation => {
  const { name: text } = location

  const rethrowAsProblem = (error: unknown): never => {
    if (error instanceof ProblemError || (error instanceof Error && error.name === 'AbortError')) {
      throw error
    }

    throw problemError(
      'backup-place-unusable',
      { place: text, reason: describeError(error) },
      { cause: error },
    )
  }

  return {
    name: text,
    list: () => location.list().catch(rethrowAsProblem),
    prepare: () => location.prepare().catch(rethrowAsProblem),
    write: (name, source) => location.write(name, source).catch(rethrowAsProblem),
    remove: (name) => location.remove(name).catch(rethrowAsProblem),
    read: async function* (name) {
      try {
        yield* location.read(name)
      } catch (error) {
        rethrowAsProblem(error)
      }
    },
  }
}

/** Splits the path of a backup into its directory and its name. */
export const splitBackupPath = (text: string): { place: BackupLocation; name: string } => {
  if (bucketUrl.test(text)) {
    return { place: openBackupLocation(dirname(text)), name: basename(text) }
  }

  const [, host, path = text] = remotePathPattern.exec(text) ?? []
  const directory = dirname(path)
  return {
    place: openBackupLocation(host === undefined ? directory : `${host}:${directory}`),
    name: basename(path),
  }
}

/** Fails the stream on abort, so that a transfer stops and its partial file is removed. */
export async function* withAbortSignal(
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  for await (const part of source) {
    signal?.throwIfAborted()
    yield part
  }
}

/** Names of partial files that a killed process left (base/atomic-file.ts). */
const partialFilePattern = /\.tar\.gz\.age\.new-\d+-[0-9a-f]+$/

/** A link can lead nowhere, and another computer can delete an old backup meanwhile. */
const ignoreMissingFile = (error: NodeJS.ErrnoException): undefined => {
  if (error.code !== 'ENOENT' && error.code !== 'ELOOP') throw error
  return discardError(error)
}

const openDirectory = (text: string): BackupLocation => {
  const directory = resolve(text)
  return {
    name: text,
    list: async () => {
      const listFile = async (name: string): Promise<{ name: string; bytes: number }[]> => {
        const stats = await stat(join(directory, name)).catch(ignoreMissingFile)
        return stats?.isFile() ? [{ name, bytes: stats.size }] : []
      }

      return (await Promise.all((await readdir(directory)).map(listFile))).flat()
    },
    prepare: async () => {
      await mkdir(directory, { recursive: true, mode: 0o700 })

      // Other computers may be writing here, so delete only partial files older than a day.
      const partialFiles = (await readdir(directory)).filter((name) =>
        partialFilePattern.test(name),
      )
      for (const name of partialFiles) {
        const { mtimeMs } = await stat(join(directory, name))
        if (mtimeMs < Date.now() - 86_400_000) await rm(join(directory, name))
      }
    },
    write: (name, source) =>
      fillFile(join(directory, name), async (file) => {
        let bytes = 0
        for await (const chunk of source) {
          await file.writeFile(chunk)
          bytes += chunk.length
        }

        return bytes
      }),
    read: (name) => createReadStream(join(directory, name), { highWaterMark: 1 << 20 }),
    remove: (name) => rm(join(directory, name)),
  }
}
