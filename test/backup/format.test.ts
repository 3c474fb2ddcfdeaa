import { createHash, randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Encrypter } from 'age-encryption'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { createDecrypter, createEncrypter } from '../../src/backup/keys.js'
import { openBackupLocation, splitBackupPath } from '../../src/backup/location.js'
import {
  backupName,
  type Manifest,
  parseBackupName,
  parseVerificationMarkerName,
  verificationMarkerName,
} from '../../src/backup/manifest.js'
import { packBackup } from '../../src/backup/pack.js'
import { unpackBackup } from '../../src/backup/unpack.js'
import { type ProblemError, problemError } from '../../src/model/problem.js'
import { problemCodes } from '../../src/model/problem-codes.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-backup-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))
const digest = (bytes: Buffer | string): string => createHash('sha256').update(bytes).digest('hex')

/** Larger than several blocks of age, and not a multiple of the tar block size. */
const snapshot = randomBytes(300_001)
const snapshotPath = join(dir, 'etcd.db')
writeFileSync(snapshotPath, snapshot)
const texts = { 'applied.json': '{"cluster":"ö"}', 'authorities/etcd/ca.key': 'secret' }

const manifest: Manifest = {
  v: 1,
  cluster: 'prod',
  authority: '1a2b3c4d5e6f',
  at: '2026-12-17T10:15:02.123Z',
  place: 'hosts',
  versions: { quorate: '1', kubernetes: 'v1.36.3', etcd: '3.6.16' },
  etcd: { revision: 5, hash: 'ff', compactRevision: 1, objects: 3, machine: 'cp-1' },
  files: {
    ...Object.fromEntries(
      Object.entries(texts).map(([name, text]) => [
        name,
        { bytes: Buffer.byteLength(text), sha256: digest(text) },
      ]),
    ),
    'etcd.db': { bytes: snapshot.length, sha256: digest(snapshot) },
  },
}

const name = backupName(manifest)

const createBackup = async (backupManifest = manifest, keys = {}): Promise<Buffer> => {
  const location = openBackupLocation(dir)
  const { encrypter } = await createEncrypter(keys, dir)
  const bytes = await location.write(
    name,
    await packBackup(backupManifest, texts, snapshotPath, encrypter),
  )
  const file = readFileSync(join(dir, name))

  expect(file.length).toBe(bytes)

  return file
}

const open = async (
  file: Buffer,
  keys = {},
  snapshotPath = join(dir, 'out.db'),
): Promise<Awaited<ReturnType<typeof unpackBackup>>> => {
  writeFileSync(join(dir, name), file)
  return unpackBackup(openBackupLocation(dir).read(name), await createDecrypter(keys, dir), {
    name,
    snapshotPath,
  })
}

const getErrorCode = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error: ProblemError) => error.problem?.code ?? String(error),
  )

describe('a backup', () => {
  it('can be restored completely with the key of this computer', async () => {
    const { texts: unpackedTexts, manifest: unpackedManifest } = await open(await createBackup())

    expect(unpackedManifest).toEqual(manifest)
    expect(unpackedTexts).toMatchObject(texts)
    expect(readFileSync(join(dir, 'out.db')).equals(snapshot)).toBe(true)
    expect(await openBackupLocation(dir).list()).toContainEqual({
      name,
      bytes: readFileSync(join(dir, name)).length,
    })
  })

  it('is rejected if it is truncated, changed or does not match its manifest', async () => {
    const file = await createBackup()
    const damagedCode = problemCodes['backup-damaged']
    for (const length of [0, 100, 70_000, file.length - 1]) {
      expect(await getErrorCode(open(file.subarray(0, length))), `${length}`).toBe(damagedCode)
    }

    const flipped = Buffer.from(file)
    flipped[file.length >> 1] = (flipped[file.length >> 1] ?? 0) ^ 1
    expect(await getErrorCode(open(flipped))).toBe(damagedCode)

    const wrongDigest = {
      ...manifest,
      files: { ...manifest.files, 'applied.json': { bytes: 16, sha256: 'other' } },
    }

    expect(await getErrorCode(open(await createBackup(wrongDigest)))).toBe(damagedCode)

    const extraFile = {
      ...manifest,
      files: { ...manifest.files, 'sa.key': { bytes: 1, sha256: 'x' } },
    }
    expect(await getErrorCode(open(await createBackup(extraFile)))).toBe(damagedCode)
    expect(await getErrorCode(open(await createBackup({ ...manifest, v: 2 as 1 })))).toBe(
      problemCodes['backup-too-new'],
    )
  })

  it('is not reported as damaged if the local disk is full or the connection breaks', async () => {
    const file = await createBackup()
    const unusableCode = problemCodes['backup-place-unusable']
    expect(await getErrorCode(open(file, {}, '/dev/full'))).toBe(unusableCode)

    for (const length of [100, file.length >> 1]) {
      async function* interruptedStream(): AsyncGenerator<Uint8Array> {
        yield file.subarray(0, length)
        throw problemError('backup-place-unusable')
      }

      expect(
        await getErrorCode(
          unpackBackup(interruptedStream(), await createDecrypter({}, dir), { name }),
        ),
        `${length}`,
      ).toBe(unusableCode)
    }
  })

  it('can be opened only with its passphrase', async () => {
    const [right, wrong] = [join(dir, 'right'), join(dir, 'wrong')]
    writeFileSync(right, 'correct horse\n')
    writeFileSync(wrong, 'incorrect horse\n')

    // The default makes guessing expensive, and this test slow. The file contains the value that
    // was used.
    const { setPassphrase } = Encrypter.prototype
    const passphraseSpy = vi
      .spyOn(Encrypter.prototype, 'setPassphrase')
      .mockImplementation(function (this: Encrypter, passphrase) {
        setPassphrase.call(this, passphrase)
        this.setScryptWorkFactor(10)
      })

    const file = await createBackup(manifest, { passphraseFile: right }).finally(() =>
      passphraseSpy.mockRestore(),
    )
    expect((await open(file, { passphraseFile: right })).manifest.cluster).toBe('prod')
    expect(await getErrorCode(open(file, { passphraseFile: wrong }))).toBe(
      problemCodes['backup-key-wrong'],
    )
    expect(await getErrorCode(createBackup(manifest, { recipients: ['age1nonsense'] }))).toBe(
      problemCodes['backup-key-unusable'],
    )
  })

  it('deletes abandoned temporary files, but none that may still be in use', async () => {
    const [old, running, other] = [
      `${name}.new-12-abcdef01`,
      `${name}.new-13-abcdef01`,
      'notes.new-12-abcdef01',
    ]

    for (const fileName of [old, running, other]) writeFileSync(join(dir, fileName), '')
    for (const fileName of [old, other]) utimesSync(join(dir, fileName), 0, 0)

    await openBackupLocation(dir).prepare()

    expect([old, running, other].map((fileName) => existsSync(join(dir, fileName)))).toEqual([
      false,
      true,
      true,
    ])
  })

  it('has a name with the cluster and the time, and the CA, in a local or remote directory', () => {
    expect(name).toBe('prod-20261217T101502Z-1a2b3c4d.tar.gz.age')
    expect(parseBackupName(name)).toEqual({ cluster: 'prod', at: '2026-12-17T10:15:02.000Z' })

    const marker = verificationMarkerName(name, '2026-12-18T01:02:03.456Z')
    expect([parseVerificationMarkerName(marker), parseBackupName(marker)]).toEqual([
      { backup: name, at: '2026-12-18T01:02:03.000Z' },
      undefined,
    ])
    expect(parseBackupName('prod.yaml')).toBeUndefined()
    expect(splitBackupPath('me@nas:a/b/c.age')).toMatchObject({
      place: { name: 'me@nas:a/b' },
      name: 'c.age',
    })
    expect(splitBackupPath('/mnt/c.age')).toMatchObject({ place: { name: '/mnt' }, name: 'c.age' })
    expect(existsSync(join(dir, 'backup-key.txt'))).toBe(true)
  })
})
