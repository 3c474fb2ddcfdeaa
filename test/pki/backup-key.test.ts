import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { identityToRecipient } from 'age-encryption'
import { afterAll, describe, expect, it } from 'vitest'
import { createDecrypter, createEncrypter } from '../../src/backup/keys.js'
import { withBackupDefaults } from '../../src/config/backup.js'
import { controlPlanes } from '../../src/model/cluster.js'
import { buildStatePaths } from '../../src/operate/state/layout.js'
import { deriveBackupKey, listBackupKeys, saveBackupKeys } from '../../src/pki/backup-key.js'
import { adoptCAs, createCAs, exportCAs, readCAs } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { beginRotation, enterPhase, rotationPhases } from '../../src/pki/rotation.js'
import { backupRecipientPath } from '../../src/render/backup.js'
import { demo } from '../support/demo.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-backup-key-'))
afterAll(() => rmSync(root, { recursive: true }))

const readCurrentKey = async (dir: string): Promise<ReturnType<typeof deriveBackupKey>> =>
  deriveBackupKey((await readCAs(dir)).certificates.ca.key)

describe("the cluster's key for backups", () => {
  it('is a key pair of age, whatever the encoding of the CA key', async () => {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    const [first, second] = (['pkcs1', 'pkcs8'] as const).map((type) =>
      deriveBackupKey(String(privateKey.export({ type, format: 'pem' }))),
    )

    expect(first).toEqual(second)
    expect(await identityToRecipient(first.secret)).toBe(first.recipient)
  })

  it('is derived in the same way by every release', () => {
    const header = '3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420'
    const der = Buffer.from(header + '01'.repeat(32), 'hex')
    const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' })

    expect(
      deriveBackupKey(String(key.export({ type: 'pkcs8', format: 'pem' }))).recipient,
    ).toMatchInlineSnapshot(`"age1w9wp0mmshafepjuee87e6wlurkxu39c4pxyrr2gph60k2s8cx3fqvt22ry"`)
  })

  it('changes with the CA, and whoever has the new CA has the previous key too', async () => {
    const [dir, otherDir] = [join(root, 'first'), join(root, 'second')]
    await createCAs(dir, Date.now())
    const before = await readCurrentKey(dir)

    const rotation = await beginRotation(dir, ['ca'])
    for (const phase of rotationPhases) {
      await enterPhase(dir, rotation, phase, Date.now())
      expect(await listBackupKeys(dir)).toContain(before.secret)
    }

    const after = await readCurrentKey(dir)
    await adoptCAs(otherDir, await exportCAs(dir))
    expect(after.secret).not.toBe(before.secret)
    expect(await listBackupKeys(otherDir)).toEqual([after.secret, before.secret])

    const cluster = { ...demo, backup: withBackupDefaults({}) }
    const files = await (await openPki(dir)).filesFor(cluster, controlPlanes(cluster)[0])
    expect(files).toContainEqual(
      expect.objectContaining({ path: backupRecipientPath, content: `${after.recipient}\n` }),
    )
    expect(files).toContainEqual(
      expect.objectContaining({ content: `${before.secret}\n`, mode: 0o600 }),
    )
  })

  it('opens a backup after the cluster was deleted and built again', async () => {
    const state = buildStatePaths(root, 'prod', 'hosts')
    await createCAs(state.pki, Date.now())
    await saveBackupKeys(state)

    const { recipient, secret } = await readCurrentKey(state.pki)
    const otherComputer = mkdtempSync(join(root, 'other-'))
    const { encrypter } = await createEncrypter({}, otherComputer, [recipient])
    const { header, fileKey } = await encrypter()

    rmSync(state.dir, { recursive: true })
    await createCAs(state.pki, Date.now())
    await saveBackupKeys(state)

    expect(await (await createDecrypter({}, root)).decryptHeader(header)).toEqual(fileKey)
    expect(readFileSync(state.backupKeys, 'utf8')).toContain(secret)
    expect(statSync(state.backupKeys).mode & 0o777).toBe(0o600)
  })
})
