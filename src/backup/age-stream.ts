// Encrypts and decrypts the payload of an age file (age-encryption.org/v1, "Payload") with
// OpenSSL's ChaCha20-Poly1305. The age-encryption package handles the header for all key types, but
// its cipher is written in JavaScript and would dominate the duration of a backup.

import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto'
import type { Decrypter } from 'age-encryption'

const chunkBytes = 64 * 1024
const tagBytes = 16
export const nonceBytes = 16
/** Enough for thousands of recipients. */
const maxHeaderBytes = 4 * 1024 ** 2
const ageMagic = 'age-encryption.org/'

/** The header, nonce and key of a new age file. Never reuse them for a second file. */
export interface AgeStart {
  header: Uint8Array
  nonce: Uint8Array
  fileKey: Uint8Array
}

const derivePayloadKey = (fileKey: Uint8Array, nonce: Uint8Array): Buffer =>
  Buffer.from(hkdfSync('sha256', fileKey, nonce, 'payload', 32))

/** An 11-byte chunk counter, followed by a byte that is 1 for the last chunk. */
const buildChunkNonce = (index: number, isLast: boolean): Buffer => {
  const nonce = Buffer.alloc(12)
  nonce.writeUIntBE(index, 5, 6)
  nonce[11] = Number(isLast)
  return nonce
}

/**
 * Cuts a stream into chunks of `size` bytes and joins the results of `convert`. The last chunk can
 * be shorter, and is empty only if the whole stream is.
 */
async function* mapChunks(
  source: AsyncIterable<Uint8Array>,
  size: number,
  convert: (chunk: Buffer, nonce: Buffer) => Buffer[],
): AsyncGenerator<Buffer> {
  let pending = Buffer.alloc(0)
  let index = 0
  for await (const piece of source) {
    pending = Buffer.concat([pending, piece])
    const results: Buffer[] = []
    for (; pending.length > size; pending = pending.subarray(size)) {
      results.push(...convert(pending.subarray(0, size), buildChunkNonce(index++, false)))
    }
    if (results.length > 0) yield Buffer.concat(results)
  }

  yield Buffer.concat(convert(pending, buildChunkNonce(index, true)))
}

export async function* encrypt(
  source: AsyncIterable<Uint8Array>,
  { header, nonce, fileKey }: AgeStart,
): AsyncGenerator<Uint8Array> {
  const key = derivePayloadKey(fileKey, nonce)
  yield Buffer.concat([header, nonce])
  yield* mapChunks(source, chunkBytes, (chunk, chunkNonce) => {
    const cipher = createCipheriv('chacha20-poly1305', key, chunkNonce, { authTagLength: tagBytes })
    return [cipher.update(chunk), cipher.final(), cipher.getAuthTag()]
  })
}

/** Length of the header, whose last line begins with three dashes. 0 if it is not complete. */
export const headerLength = (start: Buffer): number => {
  const lastLine = start.indexOf('\n--- ')
  return lastLine < 0 ? 0 : start.indexOf('\n', lastLine + 1) + 1
}

/** The file is not encrypted for any of the keys or passphrases. */
export class WrongKeyError extends Error {}

/** age-encryption has no classes of errors. */
const decryptHeader = (decrypter: Decrypter, header: Uint8Array): Promise<Uint8Array> =>
  decrypter.decryptHeader(header).catch((cause: Error) => {
    const isWrongKey = cause.message.startsWith('no identity matched')
    throw isWrongKey ? new WrongKeyError(cause.message, { cause }) : cause
  })

/**
 * Yields only data that is authentic. The file is complete only if the stream ends without an
 * error.
 */
export async function* decrypt(
  source: AsyncIterable<Uint8Array>,
  decrypter: Decrypter,
): AsyncGenerator<Buffer> {
  const pieces = source[Symbol.asyncIterator]()
  try {
    let start = Buffer.alloc(0)
    while (headerLength(start) === 0 || start.length < headerLength(start) + nonceBytes) {
      const next = await pieces.next()
      if (next.done) throw new Error('it ends too early')

      start = Buffer.concat([start, next.value])
      const isAge = ageMagic.startsWith(start.toString('latin1', 0, ageMagic.length))
      if (!isAge || (headerLength(start) === 0 && start.length > maxHeaderBytes)) {
        throw new Error('it is not encrypted with age')
      }
    }

    const length = headerLength(start)
    const key = derivePayloadKey(
      await decryptHeader(decrypter, start.subarray(0, length)),
      start.subarray(length, length + nonceBytes),
    )

    async function* payload(): AsyncGenerator<Uint8Array> {
      yield start.subarray(length + nonceBytes)
      yield* { [Symbol.asyncIterator]: () => pieces }
    }

    yield* mapChunks(payload(), chunkBytes + tagBytes, (chunk, nonce) => {
      try {
        const cipher = createDecipheriv('chacha20-poly1305', key, nonce, {
          authTagLength: tagBytes,
        })
        cipher.setAuthTag(chunk.subarray(-tagBytes))

        return [cipher.update(chunk.subarray(0, -tagBytes)), cipher.final()]
      } catch (cause) {
        throw new Error('it ends too early or was changed', { cause })
      }
    })
  } finally {
    await pieces.return?.()
  }
}
