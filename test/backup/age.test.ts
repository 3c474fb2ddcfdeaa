import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { createGunzip } from 'node:zlib'
import { afterAll, expect, it } from 'vitest'
import { decrypt, encrypt } from '../../src/backup/age-stream.js'
import { compress } from '../../src/backup/compress.js'
import { createDecrypter, createEncrypter } from '../../src/backup/keys.js'
import { ageChunkBytes, pipeThroughCommand, streamInPieces } from './support/age-streams.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-age-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

const encryptBuffer = async (plain) =>
  buffer(encrypt(streamInPieces(plain, 50_000), await (await createEncrypter({}, dir)).encrypter()))

const decryptBuffer = async (file, size = 77) =>
  buffer(decrypt(streamInPieces(file, size), await createDecrypter({}, dir)))

it('rejects a file with missing or extra chunks at its end', async () => {
  const file = await encryptBuffer(randomBytes(2 * ageChunkBytes))
  for (const tamperedFile of [
    file.subarray(0, -ageChunkBytes - 16),
    file.subarray(0, -2 * ageChunkBytes - 32),
    Buffer.concat([file, Buffer.alloc(16)]),
  ]) {
    await expect(decryptBuffer(tamperedFile, ageChunkBytes)).rejects.toThrow(
      'ends too early or was changed',
    )
  }
})

it('text is compressed and random data is not, in one file that gzip and earlier releases read', async () => {
  const text = Buffer.from('apiVersion: v1\n'.repeat(20_000))
  const blocks = [text, randomBytes(300_000), Buffer.from('short'), text, text]
  const members = await Readable.from(compress(Readable.from(blocks))).toArray()
  expect(members.map(({ length }, i) => length < blocks[i].length / 10)).toEqual([
    true,
    false,
    false,
    true,
    true,
  ])

  const [file, plain] = [Buffer.concat(members), Buffer.concat(blocks)]
  expect(pipeThroughCommand(file, 'gzip', '-d').equals(plain)).toBe(true)

  // Earlier releases decrypt with the package, and decompress with one stream. A piece can end
  // exactly where a member ends.
  const compressedFile = Buffer.from(
    await (await createDecrypter({}, dir)).decrypt(await encryptBuffer(file)),
  )
  for (const pieces of [streamInPieces(compressedFile, ageChunkBytes), Readable.from(members)]) {
    expect((await buffer(pieces.pipe(createGunzip()))).equals(plain)).toBe(true)
  }
})
