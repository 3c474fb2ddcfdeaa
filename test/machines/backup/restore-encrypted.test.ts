import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { getJournalPath, getStateDir } from '../../../src/operate/state/state.js'
import { machine } from '../../support/lab/clusters.js'
import { previewCommand } from '../../support/lab/previewed.js'
import { hardened, listSecretPrefixes } from '../../support/settings/hardened.setting.js'
import { createSettingsLab } from '../../support/settings/settings-lab.js'

const name = 't-keys'

const lab = createSettingsLab(name, [hardened], {
  security: { encryptSecrets: false },
  machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker'])],
})

const { file, cwd, change } = lab
const keysPath = join(getStateDir(name, 'lab', lab.state).pki, 'encryption-keys.json')

const backUp = async (): Promise<string> =>
  join(
    cwd,
    JSON.parse((await change('backup', 'create', file, '--to', cwd, '-o', 'json')).out).name,
  )

const restore = (backup: string) => change('restore', backup, file, '--yes', name)
const backups = { plain: '', firstKey: '' }
let firstKeys = ''

beforeAll(async () => {
  await lab.prepare()
  backups.plain = await backUp()
  await lab.apply([hardened])
  backups.firstKey = await backUp()
  firstKeys = readFileSync(keysPath, 'utf8')
})

it('replaces the key in the rounds that its dry run shows', async () => {
  const expectAsPreviewed = await previewCommand(getJournalPath(name, 'lab', lab.state), lab.run, [
    'secrets',
    'rotate-key',
    file,
  ])

  expect(readFileSync(keysPath, 'utf8')).toBe(firstKeys)

  await change('secrets', 'rotate-key', file)
  expectAsPreviewed()
})

it('refuses a computer with outdated keys', async () => {
  const current = readFileSync(keysPath, 'utf8')
  writeFileSync(keysPath, firstKeys)

  const { err } = await lab.run(['up', file])
  writeFileSync(keysPath, current)
  expect(err).toContain('Q7101')
})

it.each(['firstKey', 'plain'])(
  'restores the backup %s, and encrypts its Secrets with the current key',
  async (backupName) => {
    const current = await listSecretPrefixes(lab)
    await restore(backups[backupName])
    expect(await listSecretPrefixes(lab)).toEqual(current)
    await hardened.expectOn(lab)
  },
)

it('decrypts the Secrets before it removes the profile', async () => {
  await lab.apply([])
  await hardened.expectOff(lab)
})

it('restores an encrypted backup on a computer that has nothing else', async () => {
  await lab.down(name)
  await change('restore', backups.firstKey, '--yes', name)
  // The file names neither the profile nor the encryption, so the cluster keeps both.
  lab.writeSpec({ machines: lab.base.machines })
  await hardened.expectOn(lab)
  await lab.settled(file)
})
