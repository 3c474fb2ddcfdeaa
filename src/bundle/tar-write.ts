import { createReadStream } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'

const blockBytes = 512

export type WriteChunk = (chunk: Buffer) => Promise<void>

/**
 * One ustar header (POSIX.1-1988). Timestamps and owners are zero, so the same content produces the
 * same bytes.
 */
export const tarHeader = (path: string, size: number, mode: number, type: '0' | '5'): Buffer => {
  const header = Buffer.alloc(blockBytes)
  if (Buffer.byteLength(path) > 100) throw new Error(`path too long for an archive: ${path}`)

  header.write(path, 0)
  header.write(`${mode.toString(8).padStart(7, '0')}\0`, 100)
  header.write('0000000\0', 108) // uid
  header.write('0000000\0', 116) // gid
  header.write(`${size.toString(8).padStart(11, '0')}\0`, 124)
  header.write('00000000000\0', 136) // mtime
  header.write('        ', 148) // checksum, filled in below
  header.write(type, 156)
  header.write('ustar\x0000', 257)

  const checksum = header.reduce((total, byte) => total + byte, 0)
  header.write(`${checksum.toString(8).padStart(6, '0')}\0 `, 148)
  return header
}

export const tarPadding = (size: number): Buffer =>
  Buffer.alloc((blockBytes - (size % blockBytes)) % blockBytes)
/** Two empty blocks end an archive. */
export const tarEnd = (): Buffer => Buffer.alloc(2 * blockBytes)

export const writeTarText = async (
  write: WriteChunk,
  path: string,
  content: string,
): Promise<void> => {
  const bytes = Buffer.from(content)
  await write(tarHeader(path, bytes.length, 0o644, '0'))
  await write(bytes)
  await write(tarPadding(bytes.length))
}

/**
 * Copies a file of `size` bytes. If the file changes during the copy, this throws instead of
 * writing a damaged archive.
 */
export const writeTarFile = async (
  write: WriteChunk,
  path: string,
  source: string,
  size: number,
  mode: number,
): Promise<void> => {
  await write(tarHeader(path, size, mode, '0'))
  let writtenBytes = 0
  for await (const chunk of createReadStream(source, { highWaterMark: 1 << 20 })) {
    writtenBytes += (chunk as Buffer).length
    await write(chunk as Buffer)
  }

  if (writtenBytes !== size) throw new Error(`${source} changed while it was read`)

  await write(tarPadding(size))
}

/** Returns a function that writes complete chunks to a file. */
export const createChunkWriter =
  (file: FileHandle): WriteChunk =>
  async (chunk) => {
    for (let offset = 0; offset < chunk.length; ) {
      offset += (await file.write(chunk, offset)).bytesWritten
    }
  }
