import type { KeyObject } from 'node:crypto'

export interface Signature {
  /** The object identifier. */
  algorithm: string
  /** RSA has an explicit NULL (RFC 4055, section 5), the others have no parameters. */
  parameters?: null
  /** Null if the algorithm includes it. */
  hash: string | null
}

const signatures: Readonly<Record<string, Signature>> = {
  rsa: { algorithm: '1.2.840.113549.1.1.11', parameters: null, hash: 'sha256' },
  prime256v1: { algorithm: '1.2.840.10045.4.3.2', hash: 'sha256' },
  secp384r1: { algorithm: '1.2.840.10045.4.3.3', hash: 'sha384' },
  secp521r1: { algorithm: '1.2.840.10045.4.3.4', hash: 'sha512' },
  ed25519: { algorithm: '1.3.101.112', hash: null },
}

/** How a key signs certificates, as in Go's crypto/x509. Undefined for other kinds of keys. */
export const getSignatureAlgorithm = (key: KeyObject): Signature | undefined =>
  signatures[key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? '']
