import { X509Certificate } from 'node:crypto'
import { expect, it } from 'vitest'
import { openPki } from '../../src/pki/pki.js'
import { renewCAs } from '../../src/pki/renew-cas.js'
import { externalEtcd } from '../render/clusters.js'
import { acceptedBy } from './read.js'
import { day, dir, files, newKeysForEachTest, pkiDir, root } from './renewal-fixture.js'

newKeysForEachTest()

const leaves = {
  ca: 'apiserver',
  'etcd/ca': 'etcd/peer',
  'front-proxy-ca': 'front-proxy-client',
} as const

const all = ['kubernetes', 'etcd-ca', 'front-proxy-ca']

const acceptsEach = async (
  trusting: Map<string, string>,
  presenting: Map<string, string>,
): Promise<boolean[]> => {
  const found: boolean[] = []
  for (const [name, leaf] of Object.entries(leaves)) {
    found.push(
      await acceptedBy(
        root,
        trusting.get(`${pkiDir}/${name}.crt`),
        presenting.get(`${pkiDir}/${leaf}.crt`),
      ),
    )
  }

  return found
}

it('issues CAs again before they expire, while machines with both certificates accept each other', async () => {
  await files(Date.now() - 3640 * day)
  const before = await files()
  expect(await renewCAs(dir, 5 * day, Date.now()), 'too early').toEqual([])
  expect(await renewCAs(dir, 30 * day, Date.now())).toEqual(all)
  expect(await renewCAs(dir, 30 * day, Date.now()), 'the second time').toEqual([])

  const after = await files()
  const yes = [true, true, true]
  expect([
    await acceptsEach(after, after),
    await acceptsEach(before, after),
    await acceptsEach(after, before),
  ]).toEqual([yes, yes, yes])
})

it('continues with expired CAs', async () => {
  await files(Date.now() - 3651 * day)
  const expired = await openPki(dir)
  expect(expired.expired().map(({ name }) => name)).toEqual(all)

  const before = await files()
  expect(await acceptsEach(before, before)).toEqual([false, false, false])
  expect(await renewCAs(dir, 0, Date.now())).toEqual(all)

  const after = await files()
  expect(await acceptsEach(after, after)).toEqual([true, true, true])
  expect((await openPki(dir)).expired()).toEqual([])
})

it('renews the certificates of a hosted control plane, which last as long as their CA', async () => {
  const served = async (): Promise<Record<string, string>> =>
    (await (await openPki(dir)).hostedSecrets(externalEtcd()))['kube-apiserver'] ?? {}

  await openPki(dir, { now: () => Date.now() - 3640 * day })
  const before = await served()
  expect(await served()).toEqual(before)

  await renewCAs(dir, 30 * day, Date.now())
  const after = await served()
  expect(Date.parse(new X509Certificate(after['apiserver.crt'] ?? '').validTo)).toBeGreaterThan(
    Date.now() + 3600 * day,
  )
  // Workers with either CA accept it.
  for (const known of [before, after]) {
    expect(await acceptedBy(root, known['ca.crt'], after['apiserver.crt'])).toBe(true)
  }
})
