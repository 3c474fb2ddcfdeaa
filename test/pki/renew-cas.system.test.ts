import { X509Certificate } from 'node:crypto'
import { expect, it } from 'vitest'
import { openPki } from '../../src/pki/pki.js'
import { renewCAs } from '../../src/pki/renew-cas.js'
import { externalEtcd } from '../render/support/clusters.js'
import { verifyWithOpenssl } from './support/read.js'
import { day, dir, files, newKeysForEachTest, pkiDir, root } from './support/renewal-fixture.js'

newKeysForEachTest()

const leaves = {
  ca: 'apiserver',
  'etcd/ca': 'etcd/peer',
  'front-proxy-ca': 'front-proxy-client',
} as const

const commonNames = ['kubernetes', 'etcd-ca', 'front-proxy-ca']

const acceptsEach = async (
  trusting: Map<string, string>,
  presenting: Map<string, string>,
): Promise<boolean[]> => {
  const results: boolean[] = []
  for (const [name, leaf] of Object.entries(leaves)) {
    results.push(
      await verifyWithOpenssl(
        root,
        trusting.get(`${pkiDir}/${name}.crt`),
        presenting.get(`${pkiDir}/${leaf}.crt`),
      ),
    )
  }

  return results
}

it('issues CAs again before they expire, while machines with both certificates accept each other', async () => {
  await files(Date.now() - 3640 * day)
  const before = await files()
  expect(await renewCAs(dir, 5 * day, Date.now()), 'too early').toEqual([])
  expect(await renewCAs(dir, 30 * day, Date.now())).toEqual(commonNames)
  expect(await renewCAs(dir, 30 * day, Date.now()), 'the second time').toEqual([])

  const after = await files()
  const allAccepted = [true, true, true]
  expect([
    await acceptsEach(after, after),
    await acceptsEach(before, after),
    await acceptsEach(after, before),
  ]).toEqual([allAccepted, allAccepted, allAccepted])
})

it('continues with expired CAs', async () => {
  await files(Date.now() - 3651 * day)
  const expired = await openPki(dir)
  expect(expired.expired().map(({ name }) => name)).toEqual(commonNames)

  const before = await files()
  expect(await acceptsEach(before, before)).toEqual([false, false, false])
  expect(await renewCAs(dir, 0, Date.now())).toEqual(commonNames)

  const after = await files()
  expect(await acceptsEach(after, after)).toEqual([true, true, true])
  expect((await openPki(dir)).expired()).toEqual([])
})

it('renews the certificates of a hosted control plane, which last as long as their CA', async () => {
  const readApiServerSecret = async (): Promise<Record<string, string>> =>
    (await (await openPki(dir)).hostedSecrets(externalEtcd()))['kube-apiserver'] ?? {}

  await openPki(dir, { now: () => Date.now() - 3640 * day })
  const before = await readApiServerSecret()
  expect(await readApiServerSecret()).toEqual(before)

  await renewCAs(dir, 30 * day, Date.now())
  const after = await readApiServerSecret()
  expect(Date.parse(new X509Certificate(after['apiserver.crt'] ?? '').validTo)).toBeGreaterThan(
    Date.now() + 3600 * day,
  )
  // Workers with either CA accept it.
  for (const secret of [before, after]) {
    expect(await verifyWithOpenssl(root, secret['ca.crt'], after['apiserver.crt'])).toBe(true)
  }
})
