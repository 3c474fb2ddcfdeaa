import { createReadStream } from 'node:fs'
import { mkdir, readdir, rm, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { fillFile } from '../base/atomic-file.js'
import { describeError } from '../base/reason.js'
import { ProblemError, problemError } from '../model/problem.js'
import { bucketUrl, openBucket } from './bucket.js'
import { openRemotePlace } from './remote-place.js'

/** A directory for backups: on this computer, on another one or in a bucket. */
export interface BackupPlace {
  /** The name in the user's words. */
  name: string
  list(): Promise<{ name: string; bytes: number }[]>
  /**
   * Creates the directory if it is missing. Throws if it cannot be used, before a large backup is
   * made.
   */
  prepare(): Promise<void>
  /** Writes a backup, and leaves no partial file after an error. Returns its size. */
  write(name: string, source: AsyncIterable<Uint8Array>): Promise<number>
  read(name: string): AsyncIterable<Uint8Array>
  remove(name: string): Promise<void>
}

/** `host:folder` or `user@host:folder`, as for scp. Anything else is a local directory. */
const remote = /^((?:[^/@:]+@)?[^/@:]+):(.+)$/

const openAny = (text: string): BackupPlace => {
  const [, bucket, prefix = ''] = bucketUrl.exec(text) ?? []
  if (bucket !== undefined) return openBucket(text, bucket, prefix)

  const [, host, directory] = remote.exec(text) ?? []
  return host !== undefined && directory !== undefined
    ? openRemotePlace(text, host, directory)
    : openDirectory(text)
}

/**
 * Does not open the directory yet. All methods throw backup-place-unusable or
 * backup-bucket-unusable if the directory cannot be used.
 */
export const openPlace = (text: string): BackupPlace => {
  const place = openAny(text)

  const guard = (error: unknown): never => {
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
    list: () => place.list().catch(guard),
    prepare: () => place.prepare().catch(guard),
    write: (name, source) => place.write(name, source).catch(guard),
    remove: (name) => place.remove(name).catch(guard),
    read: async function* (name) {
      try {
        yield* place.read(name)
      } catch (error) {
        guard(error)
      }
    },
  }
}

/** Splits the path of a backup into its directory and its name. */
export const splitBackup = (text: string): { place: BackupPlace; name: string } => {
  if (bucketUrl.test(text)) return { place: openPlace(dirname(text)), name: basename(text) }

  const [, host, path = text] = remote.exec(text) ?? []
  const directory = dirname(path)
  return {
    place: openPlace(host === undefined ? directory : `${host}:${directory}`),
    name: basename(path),
  }
}

/** Ends with the signal, so that a transfer stops and what it has written is removed. */
export async function* stoppable(
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  for await (const part of source) {
    signal?.throwIfAborted()
    yield part
  }
}

/** Names of partial files that a killed process left (base/atomic-file.ts). */
const unfinished = /\.tar\.gz\.age\.new-\d+-[0-9a-f]+$/

const openDirectory = (text: string): BackupPlace => {
  const directory = resolve(text)
  return {
    name: text,
    list: async () => {
      const names = await readdir(directory)
      return Promise.all(
        names.map(async (name) => ({ name, bytes: (await stat(join(directory, name))).size })),
      )
    },
    prepare: async () => {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      // Other computers can be writing to the same directory.
      for (const name of (await readdir(directory)).filter((one) => unfinished.test(one))) {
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
