import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openPki } from '../../src/pki/pki.js'
import { named, stacked } from '../render/support/clusters.js'
import { issueMachineFiles } from './support/read.js'

const run = promisify(execFile)
/** Issuing takes most of the time, so all tests read the same files. */
let dir: string

beforeAll(async () => {
  dir = join(await mkdtemp(join(tmpdir(), 'quorate-pki-')), 'state')
})

afterAll(() => rm(join(dir, '..'), { recursive: true, force: true }))

describe('certificates', () => {
  it('form chains that openssl accepts for their purpose', async () => {
    const cluster = stacked()
    const pki = await openPki(dir)
    const files = await issueMachineFiles(pki, cluster, named(cluster, 'cp-1'))
    const directory = join(dir, '..', 'pem')

    const write = async (name: string, text: string | undefined): Promise<string> => {
      const path = `${directory}-${name.replaceAll('/', '-')}`
      await writeFile(path, text ?? '')
      return path
    }

    const pairs = [
      ['apiserver', 'ca', 'sslserver'],
      ['apiserver-kubelet-client', 'ca', 'sslclient'],
      ['front-proxy-client', 'front-proxy-ca', 'sslclient'],
      ['etcd/server', 'etcd/ca', 'sslserver'],
      ['etcd/peer', 'etcd/ca', 'sslclient'],
      ['etcd/peer', 'etcd/ca', 'sslserver'],
      ['apiserver-etcd-client', 'etcd/ca', 'sslclient'],
    ] as const

    for (const [leaf, caName, purpose] of pairs) {
      const ca = await write(caName, files.get(`/etc/kubernetes/pki/${caName}.crt`))
      const cert = await write(leaf, files.get(`/etc/kubernetes/pki/${leaf}.crt`))
      const { stdout } = await run('openssl', [
        'verify',
        '-x509_strict',
        '-purpose',
        purpose,
        '-CAfile',
        ca,
        cert,
      ])

      expect(stdout).toContain('OK')
    }

    const foreign = await write('etcd/ca', files.get('/etc/kubernetes/pki/etcd/ca.crt'))
    const api = await write('apiserver', files.get('/etc/kubernetes/pki/apiserver.crt'))
    await expect(run('openssl', ['verify', '-CAfile', foreign, api])).rejects.toThrow()
  })
})
