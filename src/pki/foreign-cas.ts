import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { splitPemBlocks } from '../base/pem.js'
import { discardError } from '../base/trace.js'
import { type CaName, crossSignedName } from './cas.js'
import { getCaConstraints } from './issue.js'
import { sameKey } from './same-key.js'
import { getSignatureAlgorithm } from './signature.js'

export interface ForeignCAs {
  /** For `adoptCAs`. */
  files: Record<string, string>
  /** By file name: why quorate cannot sign with it. */
  unusable: { name: string; reason: string }[]
}

/** The PEM blocks with a label. Each ends with a line break, so that they can be concatenated. */
const extractBlocks = (text: string, label: RegExp): string[] =>
  splitPemBlocks(text.replaceAll('\r', ''))
    .filter((block) => label.test(block))
    .map((block) => `${block.trimEnd()}\n`)

const findUnusableReason = async (
  certificate: string,
  keys: readonly string[],
  isCa: boolean,
): Promise<string | undefined> => {
  try {
    const key = keys.find((candidate) => sameKey(candidate, certificate))
    if (!key) return 'its key does not belong to its first entry'
    if (!getSignatureAlgorithm(createPrivateKey(key))) {
      return 'its key is none of RSA, P-256, P-384, P-521 and Ed25519'
    }
    if (isCa && (await getCaConstraints(certificate)).names) {
      return 'it may sign only some names (name constraints)'
    }

    return undefined
  } catch (error) {
    discardError(error)
    return 'it or its key is not valid PEM'
  }
}

/** Intermediate CAs. API servers present them, for clients that trust only the root. */
const getIntermediateChain = (certificates: readonly string[]): string =>
  certificates.filter((pem) => !new X509Certificate(pem).verify(createPublicKey(pem))).join('')

/**
 * Validates CAs and a service account key that another tool created. `texts` holds the files of
 * kubeadm's certificate directory by name. Certificates and keys keep their encoding.
 */
export const validateForeignCAs = async (
  texts: Readonly<Record<string, string | undefined>>,
  names: readonly CaName[],
): Promise<ForeignCAs> => {
  const result: ForeignCAs = { files: {}, unusable: [] }
  for (const base of [...names, 'sa']) {
    const isCa = base !== 'sa'
    const name = isCa ? `${base}.crt` : 'sa.pub'
    const keyName = `${base}.key`
    const certificates = extractBlocks(
      texts[name] ?? '',
      /^-----BEGIN (CERTIFICATE|(RSA )?PUBLIC KEY)-/,
    )
    const keys = extractBlocks(texts[keyName] ?? '', /^-----BEGIN (RSA |EC )?PRIVATE KEY-/)
    const [first] = certificates

    let reason: string | undefined
    if (!first) reason = 'it is missing or empty'
    else if (texts[keyName] === undefined) reason = `it is an external CA: there is no ${keyName}`
    else if (keys.length === 0) reason = `${keyName} has no key without a password`
    else reason = await findUnusableReason(first, keys, isCa)

    if (reason) {
      result.unusable.push({ name, reason })
      continue
    }

    result.files[name] = certificates.join('')
    result.files[keyName] = keys.join('')

    const chain = base === 'ca' ? getIntermediateChain(certificates) : ''
    if (chain) result.files[crossSignedName] = chain
  }

  return result
}
