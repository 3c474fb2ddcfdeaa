import { createReadStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { createGunzip } from 'node:zlib'
import { readTar } from './tar-read.js'
import { writerOf } from './tar-write.js'

export const pathInArchive = (path: string): string => path.replace(/^(\.?\/)+/, '')

/** The first two bytes of gzip (RFC 1952). */
const isGzip = async (path: string): Promise<boolean> => {
  const file = await open(path)
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(2), 0, 2, 0)
    return bytesRead === 2 && buffer[0] === 0x1f && buffer[1] === 0x8b
  } finally {
    await file.close()
  }
}

/** Provides the content of a file, compressed by gzip or not. `read` may stop before its end. */
export const withContent = async (
  path: string,
  read: (content: AsyncIterable<Buffer>) => Promise<void>,
): Promise<void> => {
  const compressed = await isGzip(path)
  const file = createReadStream(path, { highWaterMark: 1 << 20 })

  // Not `pipeline`, which waits for the end.
  const content = compressed ? file.pipe(createGunzip()) : file
  file.on('error', (error) => content.destroy(error))
  try {
    await read(content)
  } finally {
    file.destroy()
    content.destroy()
  }
}

/**
 * Extracts files from a tar archive, compressed by gzip or not. `desired` maps paths in the archive
 * to destinations on disk. Returns the paths that were found. Writes nothing else, so names in the
 * archive cannot do harm. Throws an Error if the file is not an archive or is incomplete.
 */
export const unpackFiles = async (
  archive: string,
  desired: ReadonlyMap<string, string>,
  signal?: AbortSignal,
): Promise<Set<string>> => {
  const found = new Set<string>()

  const take = async (source: AsyncIterable<Buffer>): Promise<void> => {
    for await (const entry of readTar(source)) {
      signal?.throwIfAborted()
      const path = pathInArchive(entry.path)
      const to = desired.get(path)
      if (to === undefined || entry.type !== '0') continue

      const file = await open(to, 'w', 0o755)
      try {
        const write = writerOf(file)
        for await (const chunk of entry.body) await write(chunk)
      } finally {
        await file.close()
      }

      found.add(path)
      if (found.size === desired.size) return
    }
  }

  await withContent(archive, take)
  return found
}
