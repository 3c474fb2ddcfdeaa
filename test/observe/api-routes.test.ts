import { X509Certificate } from 'node:crypto'
import { expect, it } from 'vitest'
import { parseApiRoute } from '../../src/observe/api-routes.js'
import { TestCa } from '../client/support/certificates.js'

it('identifies API servers by the certificates that curl received', async () => {
  const ca = await TestCa.make()
  const leaf = await ca.leaf('kube-apiserver', { dns: ['kubernetes'], ip: [] })
  const serial = new X509Certificate(leaf.cert).serialNumber
  const text = `try 200 \nSubject:CN = kube-apiserver\n${leaf.cert}\n\ntry 000 Connection timed out after 3001 milliseconds\n\ntry 500 \n${leaf.cert}\n`

  expect(
    parseApiRoute('cp-1', text, (candidate) => (candidate === serial ? 'cp-2' : undefined)),
  ).toEqual({
    node: 'cp-1',
    tries: 3,
    failed: 2,
    servers: ['cp-2'],
    error: 'Connection timed out after 3001 milliseconds',
  })
  expect(parseApiRoute('cp-1', `try 200 \n${leaf.cert}\n`, () => undefined).servers).toEqual([
    'an unknown server',
  ])
  expect(parseApiRoute('cp-1', '', () => undefined)).toMatchObject({ tries: 0, failed: 0 })
})
