import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Decrypter, generateX25519Identity, identityToRecipient } from 'age-encryption'
import { afterAll, describe, expect, it } from 'vitest'
import { packageFile } from '../../src/package.js'
import { ageChunkBytes } from './support/age-streams.js'

const cwd = mkdtempSync(join(tmpdir(), 'quorate-encrypt-'))
afterAll(() => rmSync(cwd, { recursive: true }))

const secrets = [await generateX25519Identity(), await generateX25519Identity()]
const recipients = await Promise.all(secrets.map((secret) => identityToRecipient(secret)))

const encrypt = (input: Buffer, keys = recipients) =>
  spawnSync('perl', [packageFile('guest/services/backup-encrypt.pl'), ...keys], {
    input,
    cwd,
    maxBuffer: 2 ** 24,
  })

const decrypt = async (file: Buffer, secret: string): Promise<Buffer> => {
  const decrypter = new Decrypter()
  decrypter.addIdentity(secret)
  return Buffer.from(await decrypter.decrypt(file))
}

describe('the encryption on a host without age', () => {
  const sizes = [0, 1, 15, 16, 65, ageChunkBytes, ageChunkBytes + 1, 20 * ageChunkBytes - 1]

  it.each(sizes)('writes %i bytes so that each key opens them with age', async (size) => {
    const plain = randomBytes(size)
    const { status, stdout } = encrypt(plain)

    expect(status).toBe(0)
    for (const secret of secrets) expect((await decrypt(stdout, secret)).equals(plain)).toBe(true)
    expect(readdirSync(cwd)).toEqual([])
  })

  it('uses new keys for each file', () => {
    const [first, second] = [1, 2].map(() => encrypt(Buffer.alloc(64)).stdout)
    const listShares = (file: Buffer): string[] => `${file}`.match(/^-> .*/gm) ?? []

    expect(first.subarray(-80)).not.toEqual(second.subarray(-80))
    expect(new Set([first, second].flatMap(listShares)).size).toBe(4)
  })

  it.each([
    [[], 'no public key'],
    [['age1pq1qqq'], 'for other kinds, install age'],
    [[recipients[0].replace(/.$/, (last) => (last === 'q' ? 'p' : 'q'))], 'wrong checksum'],
  ])('refuses the keys %j', (keys, reason) => {
    const { status, stdout, stderr } = encrypt(Buffer.alloc(0), keys)

    expect([status === 0, stdout.length]).toEqual([false, 0])
    expect(`${stderr}`).toContain(reason)
  })
})
