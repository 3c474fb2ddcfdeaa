import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { pemBlocks } from '../base/pem.js'
import { discardError } from '../base/trace.js'
import { type CaName, crossSignedName } from './authorities.js'
import { limitsOf } from './issue.js'
import { sameKey } from './same-key.js'
import { signatureOf } from './signature.js'

export interface ForeignCAs {
  /** For `adoptCAs`. */
  files: Record<string, string>
  /** By file name: why quorate cannot sign with it. */
  unusable: { name: string; reason: string }[]
}

/** Each block ends with a line break, so that others can follow it. */
const blocksOf = (text: string, label: RegExp): string[] =>
  pemBlocks(text.replaceAll('\r', ''))
    .filter((block) => label.test(block))
    .map((block) => `${block.trimEnd()}\n`)

const faultOf = async (
  certificate: string,
  keys: readonly string[],
  isCa: boolean,
): Promise<string | undefined> => {
  try {
    const key = keys.find((candidate) => sameKey(candidate, certificate))
    if (!key) return 'its key does not belong to its first entry'
    if (!signatureOf(createPrivateKey(key))) {
      return 'its key is none of RSA, P-256, P-384, P-521 and Ed25519'
    }
    if (isCa && (await limitsOf(certificate)).names) {
      return 'it may sign only some names (name constraints)'
    }

    return undefined
  } catch (error) {
    discardError(error)
    return 'it or its key is not valid PEM'
  }
}

/** Intermediate CAs. API servers present them, for clients that trust only the root. */
const chainOf = (certificates: readonly string[]): string =>
  certificates.filter((pem) => !new X509Certificate(pem).verify(createPublicKey(pem))).join('')

/**
 * Checks CAs and the key for service accounts that another program has made. `texts` has the files
 * of kubeadm's certificate folder by name. Certificates and keys keep their encoding.
 */
export const foreignCAs = async (
  texts: Readonly<Record<string, string | undefined>>,
  names: readonly CaName[],
): Promise<ForeignCAs> => {
  const found: ForeignCAs = { files: {}, unusable: [] }
  for (const base of [...names, 'sa']) {
    const [name, keyName] = [base === 'sa' ? 'sa.pub' : `${base}.crt`, `${base}.key`]
    const certificates = blocksOf(texts[name] ?? '', /^-----BEGIN (CERTIFICATE|(RSA )?PUBLIC KEY)-/)
    const keys = blocksOf(texts[keyName] ?? '', /^-----BEGIN (RSA |EC )?PRIVATE KEY-/)
    const [first] = certificates
    const noKey =
      texts[keyName] === undefined
        ? `it is an external authority: there is no ${keyName}`
        : `${keyName} has no key without a password`

    const reason = !first
      ? 'it is missing or empty'
      : keys.length === 0
        ? noKey
        : await faultOf(first, keys, base !== 'sa')
    if (reason) found.unusable.push({ name, reason })
    else Object.assign(found.files, { [name]: certificates.join(''), [keyName]: keys.join('') })

    const chain = base === 'ca' && !reason ? chainOf(certificates) : ''
    if (chain) found.files[crossSignedName] = chain
  }

  return found
}
