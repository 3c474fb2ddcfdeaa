import { X509Certificate } from 'node:crypto'
import { expect, it } from 'vitest'
import { renewAuthorities } from '../../src/pki/renew-authorities.js'
import { authorityDigest } from '../../src/render/identity.js'
import { day, dir, files, newKeysForEachTest, pkiDir } from './renewal-fixture.js'

newKeysForEachTest()

it('keeps the identity of the cluster, however often', async () => {
  const authority = async (): Promise<string> => (await files()).get(`${pkiDir}/ca.crt`) ?? ''
  const first = await authority()
  for (const _ of [1, 2]) {
    await renewAuthorities(dir, 4000 * day, Date.now())
    const now = await authority()
    expect(now).not.toBe(first)
    expect(authorityDigest(now)).toBe(authorityDigest(first))
  }
})

it('issues no authority that is not valid yet, even if the clock of this computer is wrong', async () => {
  await files()
  await renewAuthorities(dir, 30 * day, Date.now() + 4000 * day)
  const { validFrom, validTo } = new X509Certificate((await files()).get(`${pkiDir}/ca.crt`) ?? '')
  expect([Date.parse(validFrom) < Date.now(), Date.parse(validTo) > Date.now()]).toEqual([true, true])
})
