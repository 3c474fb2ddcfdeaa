import { createPublicKey } from 'node:crypto'

/**
 * Whether two PEM texts have the same key. Each is a certificate, a public key or a private key.
 */
export const sameKey = (pem: string, otherPem: string): boolean => {
  const key = createPublicKey(pem)
  const otherKey = createPublicKey(otherPem)

  // Compare the types first: if they differ, `equals` leaves an error in OpenSSL, which Node throws
  // in a later call.
  return key.asymmetricKeyType === otherKey.asymmetricKeyType && key.equals(otherKey)
}
