import { createReadStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { createGunzip } from 'node:zlib'
import { readTar } from './tar-read.js'
import { createChunkWriter } from './tar-write.js'

export const normalizeArchivePath = (path: string): string => path.replace(/^(\.?\/)+/, '')

/** Checks for gzip's two magic bytes (RFC 1952). */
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
export const withDecompressedContent = async (
  path: string,
  read: (content: AsyncIterable<Buffer>) => Promise<void>,
): Promise<void> => {
  const isCompressed = await isGzip(path)
  const file = createReadStream(path, { highWaterMark: 1 << 20 })

  // Not `pipeline`, which waits for the end of the stream.
  const content = isCompressed ? file.pipe(createGunzip()) : file
  file.on('error', (error) => content.destroy(error))
  try {
    await read(content)
  } finally {
    file.destroy()
    content.destroy()
  }
}

/**
 * Extracts files from a tar archive, compressed by gzip or not. `destinations` maps paths in the
 * archive to destinations on disk. Returns the paths that were found. Writes nothing else, so names
 * in the archive cannot do harm. Throws an Error if the file is not an archive or is incomplete.
 */
export const unpackFiles = async (
  archive: string,
  destinations: ReadonlyMap<string, string>,
  signal?: AbortSignal,
): Promise<Set<string>> => {
  const extractedPaths = new Set<string>()

  const extract = async (source: AsyncIterable<Buffer>): Promise<void> => {
    for await (const entry of readTar(source)) {
      signal?.throwIfAborted()
      const path = normalizeArchivePath(entry.path)
      const destination = destinations.get(path)
      if (destination === undefined || entry.type !== 'file') continue

      const file = await open(destination, 'w', 0o755)
      try {
        const write = createChunkWriter(file)
        for await (const chunk of entry.body) await write(chunk)
      } finally {
        await file.close()
      }

      extractedPaths.add(path)
      if (extractedPaths.size === destinations.size) return
    }
  }

  await withDecompressedContent(archive, extract)
  return extractedPaths
}
