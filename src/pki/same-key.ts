import { createPublicKey } from 'node:crypto'

/**
 * Whether two PEM texts have the same key. Each is a certificate, a public key or a private key.
 */
export const sameKey = (one: string, other: string): boolean => {
  const [a, b] = [createPublicKey(one), createPublicKey(other)]
  // With different types, `equals` leaves an error in OpenSSL, which Node throws in a later call.
  return a.asymmetricKeyType === b.asymmetricKeyType && a.equals(b)
}
