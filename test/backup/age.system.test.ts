import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, expect, it } from 'vitest'
import { decrypt, encrypt } from '../../src/backup/age-stream.js'
import { createDecrypter, createEncrypter, ensureLocalBackupKey } from '../../src/backup/keys.js'
import { ageChunkBytes, pipeThroughCommand, streamInPieces } from './support/age-streams.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-age-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))

const encryptBuffer = async (plain) =>
  buffer(encrypt(streamInPieces(plain, 50_000), await (await createEncrypter({}, dir)).encrypter()))

const decryptBuffer = async (file, size = 77) =>
  buffer(decrypt(streamInPieces(file, size), await createDecrypter({}, dir)))

it.each([
  0,
  1,
  ageChunkBytes - 1,
  ageChunkBytes,
  ageChunkBytes + 1,
  2 * ageChunkBytes,
  300 * ageChunkBytes + 5,
])('%i bytes are compatible with the age CLI in both directions', async (length) => {
  const plain = randomBytes(length)
  const { path, recipient } = await ensureLocalBackupKey(dir)

  expect(
    pipeThroughCommand(await encryptBuffer(plain), 'age', '--decrypt', '-i', path).equals(plain),
  ).toBe(true)
  expect(
    (
      await decryptBuffer(
        pipeThroughCommand(plain, 'age', '-r', recipient),
        length > 2 * ageChunkBytes ? 1 << 20 : 77,
      )
    ).equals(plain),
  ).toBe(true)
})
