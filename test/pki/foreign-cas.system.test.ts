import { execFileSync } from 'node:child_process'
import { createPublicKey } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { splitPemBlocks } from '../../src/base/pem.js'
import { adoptCAs, caNames, exportCAs, readCAs } from '../../src/pki/cas.js'
import { validateForeignCAs } from '../../src/pki/foreign-cas.js'
import { getCaConstraints } from '../../src/pki/issue.js'
import { openPki } from '../../src/pki/pki.js'
import { renewCAs } from '../../src/pki/renew-cas.js'
import {
  beginRotation,
  enterPhase,
  listNamesInRotation,
  rotationPhases,
} from '../../src/pki/rotation.js'
import { caDigest } from '../../src/render/identity.js'
import { named, stacked } from '../render/support/clusters.js'
import {
  adoptOpensslCa,
  buildKubeadmPkiFiles,
  foreignCaKinds,
  generateOpensslCa,
} from './support/foreign.js'
import { issueMachineFiles } from './support/read.js'

let root: string

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-foreign-'))
})

afterEach(() => rm(root, { recursive: true, force: true }))

const cluster = stacked()

const issueFiles = async (dir: string) => {
  const files = await issueMachineFiles(await openPki(dir), cluster, named(cluster, 'cp-1'))
  return (name: string): string => files.get(`/etc/kubernetes/pki/${name}`) ?? ''
}

/** Throws with the reason of OpenSSL. */
const verify = (trusted: string, presented: string): void => {
  const script = 'openssl verify -CAfile <(echo "$1") -untrusted <(echo "$2") <(echo "$2")'
  expect(
    execFileSync('bash', ['-c', script, 'verify', trusted, presented], {
      encoding: 'utf8',
      stdio: 'pipe',
    }),
  ).toMatch(/: OK/)
}

describe('CAs of other tools', () => {
  it.each(Object.entries(foreignCaKinds))(
    '%s: signs, is renewed, copied and replaced',
    async (_, kind) => {
      const [dir, ca] = [join(root, 'pki'), generateOpensslCa(root, kind)]
      await adoptOpensslCa(dir, buildKubeadmPkiFiles(ca))

      const first = await issueFiles(dir)
      expect([first('ca.crt'), first('sa.pub')]).toEqual([ca.cert, ca.pub])

      for (const name of ['apiserver', 'etcd/peer', 'front-proxy-client']) {
        verify(ca.cert, first(`${name}.crt`))
      }
      verify(ca.root || ca.cert, first('apiserver.crt'))
      expect((await issueFiles(dir))('apiserver.crt'), 'not issued again').toBe(
        first('apiserver.crt'),
      )
      expect(await listNamesInRotation(dir)).toEqual([])

      const copy = join(root, 'from-backup')
      await adoptCAs(copy, await exportCAs(dir))
      expect(await readCAs(copy)).toEqual(await readCAs(dir))

      expect(await renewCAs(dir, 365 * 86_400_000, Date.now())).toHaveLength(3)

      const renewed = await issueFiles(dir)
      expect(caDigest(renewed('ca.crt'))).toBe(caDigest(ca.cert))
      expect(renewed('ca.crt')).toContain(ca.root)

      verify(renewed('ca.crt'), first('apiserver-kubelet-client.crt'))
      verify(ca.cert, renewed('apiserver-kubelet-client.crt'))

      const rotation = await beginRotation(dir, ['ca', 'sa'])
      for (const phase of rotationPhases) await enterPhase(dir, rotation, phase, Date.now())

      const rotated = await issueFiles(dir)
      expect(splitPemBlocks(rotated('ca.crt'))).toHaveLength(1)

      verify(ca.cert, rotated('apiserver.crt'))
      expect(rotated('sa.pub')).not.toBe(ca.pub)
      expect(createPublicKey(rotated('sa.pub')).asymmetricKeyType).toBe(
        kind.key.includes('rsa') ? 'rsa' : 'ec',
      )
    },
    120_000,
  )

  it('names each one that cannot sign, and why', async () => {
    const kind = foreignCaKinds['P-521']
    const [good, other] = [generateOpensslCa(root, kind), generateOpensslCa(root, kind)]
    const limited = generateOpensslCa(root, {
      ...kind,
      extensions: [...kind.extensions, 'nameConstraints=permitted;DNS:example.com'],
    })

    const texts = {
      ...buildKubeadmPkiFiles(good),
      'ca.key': undefined,
      'etcd/ca.key': other.key,
      'sa.key': 'encrypted',
    }

    const { unusable } = await validateForeignCAs(
      { ...texts, 'front-proxy-ca.crt': limited.cert, 'front-proxy-ca.key': limited.key },
      caNames,
    )

    expect(unusable).toEqual([
      { name: 'ca.crt', reason: 'it is an external CA: there is no ca.key' },
      { name: 'etcd/ca.crt', reason: 'its key does not belong to its first entry' },
      { name: 'front-proxy-ca.crt', reason: 'it may sign only some names (name constraints)' },
      { name: 'sa.pub', reason: 'sa.key has no key without a password' },
    ])
  })

  it('reads files with CRLF, and knows whether a CA may sign its successor', async () => {
    const ca = generateOpensslCa(root, {
      ...foreignCaKinds.Ed25519,
      extensions: ['basicConstraints=CA:true,pathlen:0'],
    })
    const { files } = await validateForeignCAs(
      buildKubeadmPkiFiles({ ...ca, cert: ca.cert.trim().replaceAll('\n', '\r\n') }),
      ['ca'],
    )

    expect(files['ca.crt']).toBe(ca.cert)
    expect((await getCaConstraints(ca.cert)).authorities).toBe(true)
    expect(
      (await getCaConstraints(generateOpensslCa(root, foreignCaKinds.Ed25519).cert)).authorities,
    ).toBe(false)
  })
})
