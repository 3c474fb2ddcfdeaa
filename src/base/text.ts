import { closeSync, createReadStream, openSync, readSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js'

/**
 * Decodes a file that a user has saved, as a browser does: UTF-8, unless a byte order mark says
 * UTF-16, which Windows PowerShell writes. The mark is dropped, and invalid bytes become U+FFFD.
 */
export const decodeText = (bytes: Uint8Array): string => legacyHookDecode(bytes)

const requireWithinLimit = (bytes: Buffer, maxBytes: number): Buffer => {
  if (bytes.length <= maxBytes) return bytes

  throw new Error(`it is larger than the limit of ${maxBytes / 1024 ** 2} MiB`)
}

/** A pipe or a device has no size, so this reads one byte more than the limit. */
export const readLimitedFile = async (path: string, maxBytes: number): Promise<Buffer> =>
  requireWithinLimit(await buffer(createReadStream(path, { end: maxBytes })), maxBytes)

export const readLimitedFileSync = (path: string, maxBytes: number): Buffer => {
  const descriptor = openSync(path, 'r')

  try {
    // Pages that are never written take no memory.
    const bytes = Buffer.allocUnsafe(maxBytes + 1)
    let length = 0
    for (let count = 1; count > 0; length += count) {
      count = readSync(descriptor, bytes, length, bytes.length - length, null)
    }

    return requireWithinLimit(bytes.subarray(0, length), maxBytes)
  } finally {
    closeSync(descriptor)
  }
}

export const readTextFile = async (path: string, maxBytes: number): Promise<string> =>
  decodeText(await readLimitedFile(path, maxBytes))

export const readTextFileSync = (path: string, maxBytes: number): string =>
  decodeText(readLimitedFileSync(path, maxBytes))
