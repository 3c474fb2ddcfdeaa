import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { type Cluster, controlPlanes } from '../../../src/model/cluster.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { readFlagFiles } from '../../../src/operate/backup/save-backup.js'
import { createBackup } from '../../../src/operate/commands/backup.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import type { ChangeRecord } from '../../../src/operate/state/change-record.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { readCertificate } from '../../../src/pki/cas.js'
import { openPki } from '../../../src/pki/pki.js'
import { caDigest } from '../../../src/render/identity.js'
import { demo } from '../../support/demo.js'
import { fakeFleet } from '../../support/fake-machine.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-backup-'))

const applied: ChangeRecord = {
  v: 1,
  generation: 3,
  at: '2026-01-03T10:00:00Z',
  by: 'ann@desk',
  certificates: '',
  cluster: demo,
}

/**
 * All hosts respond with this text, except those whose address contains `unreachable`. etcd does
 * not run.
 */
const stubHostOutput = (text: string, unreachable = 'nobody'): void => {
  const failConnection = `case "$*" in *${unreachable}*) echo 'ssh: connect to host: No route to host' >&2; exit 255 ;; esac`
  writeFileSync(
    join(root, 'ssh'),
    `#!/bin/sh\ncat > /dev/null\n${failConnection}\necho '${text}'\n`,
    {
      mode: 0o755,
    },
  )
}

const captureErrorCode = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error) => (error.errors?.[0] ?? error).problem?.code ?? String(error),
  )

const backUp = (): Promise<string> =>
  captureErrorCode(
    createBackup('demo', { emit: () => {}, signal: new AbortController().signal, to: root }),
  )

beforeAll(async () => {
  vi.stubEnv('QUORATE_STATE', root)
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`)
  const pki = await openPki(getStateDir('demo', 'hosts').pki)
  await Promise.all([pki.adminTls(), pki.etcdTls(demo)])
})

beforeEach(() => writeApplied(getStateDir('demo', 'hosts'), applied))

afterAll(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true, force: true })
})

it('a backup is refused if another operator has changed the cluster, because its file and keys would be outdated', async () => {
  const caLine = `authority ${caDigest((await readCertificate(getStateDir('demo', 'hosts').pki)) ?? '')}`
  const renderRecord = (generation: number): string =>
    JSON.stringify({ ...applied, generation, at: `2026-01-0${generation}T10:00:00Z` })

  stubHostOutput(`${caLine}\napplied ${renderRecord(4)}`)
  expect(await backUp()).toBe(problemCodes['cluster-changed-elsewhere'])

  stubHostOutput(`${caLine}\napplied ${renderRecord(3)}`, controlPlanes(demo)[0]?.address)
  expect(await backUp()).toBe(problemCodes['etcd-snapshot-failed'])

  stubHostOutput('', '10.99')
  expect(await backUp()).toBe(problemCodes['ssh-connection-failed'])
})

it('a backup has the keys with which some API servers may already encrypt, if a change was not completed', async () => {
  const [oldPath, newPath] = ['/etc/kubernetes/old.yaml', '/etc/kubernetes/new.yaml']

  const withEncryptionConfig = (path: string): Cluster => ({
    ...demo,
    extraArgs: { apiServer: { 'encryption-provider-config': path } },
  })

  const fleet = fakeFleet(demo.machines)
  const readFiles = (unfinished?: Cluster) =>
    readFlagFiles(fleet, withEncryptionConfig(oldPath), unfinished)
  expect(await captureErrorCode(readFiles())).toBe(problemCodes['backup-file-missing'])

  const store = (path: string) =>
    Promise.all(
      controlPlanes(demo).map(({ name }) => fleet.machine(name).write([{ path, content: path }])),
    )

  await store(oldPath)
  expect(await readFiles(withEncryptionConfig(newPath))).toEqual({
    'flags/encryption-provider-config': oldPath,
  })

  await store(newPath)
  expect(await readFiles(withEncryptionConfig(newPath))).toEqual({
    'flags/encryption-provider-config': newPath,
  })
  expect(await readFlagFiles(fleet, demo, withEncryptionConfig(newPath))).toEqual({
    'flags/encryption-provider-config': newPath,
  })
})

it('a backup of an external etcd is refused, because it could not be restored', async () => {
  const external = {
    endpoints: ['https://10.99.0.9:2379'],
    caFile: 'ca',
    certFile: 'cert',
    keyFile: 'key',
    prefix: '/demo',
  }

  await writeApplied(getStateDir('demo', 'hosts'), {
    ...applied,
    cluster: { ...demo, etcd: { external } },
  })

  expect(await backUp()).toBe(problemCodes['etcd-is-external'])
})
