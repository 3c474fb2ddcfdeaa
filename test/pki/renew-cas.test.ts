import { X509Certificate } from 'node:crypto'
import { expect, it } from 'vitest'
import { renewCAs } from '../../src/pki/renew-cas.js'
import { caDigest } from '../../src/render/identity.js'
import { day, dir, files, newKeysForEachTest, pkiDir } from './support/renewal-fixture.js'

newKeysForEachTest()

it('keeps the identity of the cluster, however often', async () => {
  const readCa = async (): Promise<string> => (await files()).get(`${pkiDir}/ca.crt`) ?? ''
  const first = await readCa()
  for (const _ of [1, 2]) {
    await renewCAs(dir, 4000 * day, Date.now())
    const renewedCa = await readCa()
    expect(renewedCa).not.toBe(first)
    expect(caDigest(renewedCa)).toBe(caDigest(first))
  }
})

it('issues no CA that is not valid yet, even if the clock of this computer is wrong', async () => {
  await files()
  await renewCAs(dir, 30 * day, Date.now() + 4000 * day)

  const { validFrom, validTo } = new X509Certificate((await files()).get(`${pkiDir}/ca.crt`) ?? '')
  expect([Date.parse(validFrom) < Date.now(), Date.parse(validTo) > Date.now()]).toEqual([
    true,
    true,
  ])
})
