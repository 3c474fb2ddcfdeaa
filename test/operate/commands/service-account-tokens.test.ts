import { createHash, generateKeyPairSync } from 'node:crypto'
import { expect, it } from 'vitest'
import { isSignedBy } from '../../../src/operate/commands/service-account-tokens.js'

it('finds out which key signed a token from its header', () => {
  const [signingKey, otherKey] = [1, 2].map(
    () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey,
  )
  const pem = [signingKey, otherKey].map((key) =>
    String(key?.export({ type: 'spki', format: 'pem' })),
  )
  const der = signingKey?.export({ type: 'spki', format: 'der' }) as Buffer

  // As Kubernetes writes it (pkg/serviceaccount/jwt.go).
  const header = Buffer.from(
    JSON.stringify({ alg: 'ES256', kid: createHash('sha256').update(der).digest('base64url') }),
  ).toString('base64url')

  expect([
    isSignedBy(pem.slice(0, 1), header),
    isSignedBy(pem.slice(1), header),
    isSignedBy(pem, header),
  ]).toEqual([true, false, true])
  expect(isSignedBy(pem, 'no token')).toBe(false)
})
