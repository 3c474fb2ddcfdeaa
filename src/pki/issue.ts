import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type ECKeyPairOptions,
  generateKeyPair,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { isIP } from 'node:net'
import { promisify } from 'node:util'
import type {
  AlgorithmIdentifier,
  Extension,
  Name,
  SubjectPublicKeyInfo,
} from '@peculiar/asn1-x509'
import { lifetimes } from '../config/lifetimes.js'
import { signatureOf } from './signature.js'
import type { Subject } from './subjects.js'
import { splitNames } from './subjects.js'

/** A certificate and its private key, both PEM. quorate's own keys are PKCS#8. */
export interface KeyPair {
  cert: string
  key: string
}

/**
 * Certificates are valid from this time in the past, because clocks of machines differ slightly.
 * kubeadm uses the same value.
 */
export const backdateMs = 5 * 60_000

const importStructures = async () => {
  const [{ AsnConvert, OctetString }, x509] = await Promise.all([
    import('@peculiar/asn1-schema'),
    import('@peculiar/asn1-x509'),
  ])

  const extension = (extnID: string, critical: boolean, value: unknown): Extension =>
    new x509.Extension({
      extnID,
      critical,
      extnValue: new OctetString(AsnConvert.serialize(value)),
    })

  return { ...x509, AsnConvert, extension }
}

type Structures = Awaited<ReturnType<typeof importStructures>>

let structures: Promise<Structures> | undefined

/**
 * The data structures of certificates. Importing them takes 0.1 s, so they are loaded only when the
 * first certificate is issued.
 */
const load = (): Promise<Structures> => {
  structures ??= importStructures()
  return structures
}

const ellipticCurve = {
  namedCurve: 'P-256',
  publicKeyEncoding: { type: 'spki', format: 'der' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
} as const satisfies ECKeyPairOptions<'der', 'pem'>

const generate = (): Promise<{ publicKey: Buffer; privateKey: string }> =>
  promisify(generateKeyPair)('ec', ellipticCurve)

/**
 * Positive and below 2^127: RFC 5280 allows at most 20 octets, and the leading zero bit avoids
 * padding.
 */
const serialNumber = (): ArrayBuffer => {
  const bytes = new Uint8Array(randomBytes(16))
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x01
  return bytes.buffer
}

const wholeSeconds = (ms: number): Date => new Date(Math.floor(ms / 1000) * 1000)

const organizationName = '2.5.4.10'
const commonNameType = '2.5.4.3'

const subjectName = (
  x: Structures,
  commonName: string,
  organizations: readonly string[] = [],
): Name => {
  const part = (type: string, utf8String: string) =>
    new x.RelativeDistinguishedName([
      new x.AttributeTypeAndValue({ type, value: new x.AttributeValue({ utf8String }) }),
    ])

  return new x.Name([
    ...organizations.map((name) => part(organizationName, name)),
    part(commonNameType, commonName),
  ])
}

interface Content {
  subject: Name
  issuer: Name
  notBefore: Date
  notAfter: Date
  publicKey: SubjectPublicKeyInfo
  extensions: Extension[]
}

/** Signs a certificate. Returns it as PEM. */
const certify = (
  x: Structures,
  { notBefore, notAfter, publicKey, extensions, ...names }: Content,
  key: KeyObject,
): string => {
  const { hash, ...identifier } = signatureOf(key) ?? {}
  if (hash === undefined) {
    throw new Error(
      `a key of the type ${key.asymmetricKeyType} cannot sign certificates for Kubernetes`,
    )
  }

  const algorithm: AlgorithmIdentifier = new x.AlgorithmIdentifier(identifier)
  const tbsCertificate = new x.TBSCertificate({
    version: x.Version.v3,
    serialNumber: serialNumber(),
    signature: algorithm,
    validity: new x.Validity({ notBefore, notAfter }),
    subjectPublicKeyInfo: publicKey,
    extensions: new x.Extensions(extensions),
    ...names,
  })

  const tbsCertificateRaw = x.AsnConvert.serialize(tbsCertificate)
  const signature = sign(hash, Buffer.from(tbsCertificateRaw), key)
  const signatureValue = new Uint8Array(signature).buffer

  const certificate = new x.Certificate({
    tbsCertificate,
    tbsCertificateRaw,
    signatureAlgorithm: algorithm,
    signatureValue,
  })

  return new X509Certificate(new Uint8Array(x.AsnConvert.serialize(certificate))).toString()
}

/**
 * A key pair without a certificate, for service account tokens. Both keys are PEM. The successor of
 * an RSA key is one too, because services outside the cluster may accept only its kind of
 * signature.
 */
export const makeSigningKey = async (previous?: string): Promise<{ key: string; pub: string }> => {
  const modulusLength = previous && createPublicKey(previous).asymmetricKeyDetails?.modulusLength
  const rsa =
    modulusLength && (await promisify(generateKeyPair)('rsa', { modulusLength })).privateKey
  const key = rsa
    ? rsa.export({ type: 'pkcs8', format: 'pem' }).toString()
    : (await generate()).privateKey

  return { key, pub: createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString() }
}

const keyIdentifierOf = ({ subjectPublicKey }: SubjectPublicKeyInfo): ArrayBuffer =>
  new Uint8Array(createHash('sha1').update(Buffer.from(subjectPublicKey)).digest()).buffer

/** The same usages and DNS name as kubeadm's. */
const caExtensions = (
  x: Structures,
  commonName: string,
  publicKey: SubjectPublicKeyInfo,
  uris: readonly string[] = [],
) => [
  x.extension(x.id_ce_basicConstraints, true, new x.BasicConstraints({ cA: true })),
  x.extension(
    x.id_ce_keyUsage,
    true,
    new x.KeyUsage(
      x.KeyUsageFlags.digitalSignature |
        x.KeyUsageFlags.keyEncipherment |
        x.KeyUsageFlags.keyCertSign,
    ),
  ),
  x.extension(
    x.id_ce_subjectKeyIdentifier,
    false,
    new x.SubjectKeyIdentifier(keyIdentifierOf(publicKey)),
  ),
  x.extension(
    x.id_ce_subjectAltName,
    false,
    new x.SubjectAlternativeName([
      new x.GeneralName({ dNSName: commonName }),
      ...uris.map((uniformResourceIdentifier) => new x.GeneralName({ uniformResourceIdentifier })),
    ]),
  ),
]

/** Creates a self-signed CA. */
export const makeCa = async (commonName: string, nowMs: number): Promise<KeyPair> => {
  const [x, keys] = await Promise.all([load(), generate()])
  const publicKey = x.AsnConvert.parse(keys.publicKey, x.SubjectPublicKeyInfo)
  const name = subjectName(x, commonName)

  const content = {
    subject: name,
    issuer: name,
    notBefore: wholeSeconds(nowMs - backdateMs),
    notAfter: wholeSeconds(nowMs + lifetimes.authorityMs),
    publicKey,
    extensions: caExtensions(x, commonName, publicKey),
  }

  return { cert: certify(x, content, createPrivateKey(keys.privateKey)), key: keys.privateKey }
}

/** The parts of a certificate that others refer to. */
const read = (x: Structures, certificate: string) => {
  const { tbsCertificate } = x.AsnConvert.parse(new X509Certificate(certificate).raw, x.Certificate)
  const {
    subject: name,
    validity,
    subjectPublicKeyInfo: publicKey,
    extensions = [],
  } = tbsCertificate

  const extension = (id: string): Extension | undefined =>
    extensions.find(({ extnID }) => extnID === id)

  return {
    name,
    notBefore: validity.notBefore.getTime(),
    notAfter: validity.notAfter.getTime(),
    publicKey,
    extension,
  }
}

/**
 * What the issuer of a CA forbids: certificates for other names than some, and further CAs below
 * it.
 */
export const limitsOf = async (
  certificate: string,
): Promise<{ names: boolean; authorities: boolean }> => {
  const x = await load()
  const { extension } = read(x, certificate)
  const basic = extension(x.id_ce_basicConstraints)

  return {
    names: extension(x.id_ce_nameConstraints) !== undefined,
    authorities:
      basic !== undefined &&
      x.AsnConvert.parse(basic.extnValue, x.BasicConstraints).pathLenConstraint === 0,
  }
}

/**
 * Issues the certificate of a CA again, with the same key and subject, but a later end. So all
 * certificates that it has signed are valid under both. It begins when the first one did, because a
 * clock in the future must not create one that is not valid yet. `uri` is added to its names. It
 * keeps its key identifier, to which its certificates refer, and its limits. An intermediate CA
 * signs itself.
 */
export const issueAgain = async (
  ca: KeyPair,
  commonName: string,
  uri: string,
  nowMs: number,
): Promise<string> => {
  const x = await load()
  const { name, notBefore, publicKey, extension } = read(x, ca.cert)
  const content = {
    subject: name,
    issuer: name,
    notBefore,
    notAfter: wholeSeconds(nowMs + lifetimes.authorityMs),
    publicKey,
    extensions: caExtensions(x, commonName, publicKey, [uri]).map(
      (one) => (one.extnID !== x.id_ce_subjectAltName && extension(one.extnID)) || one,
    ),
  }

  return certify(x, content, createPrivateKey(ca.key))
}

/**
 * Creates a second certificate for a new CA, signed by the previous one. A server that presents it
 * together with its own certificate is accepted by clients that trust only the previous CA.
 */
export const crossSign = async (
  successor: string,
  commonName: string,
  previous: KeyPair,
): Promise<string> => {
  const x = await load()
  const [signer, next] = [signerOf(x, previous), read(x, successor)]
  const content = {
    subject: next.name,
    issuer: signer.name,
    notBefore: next.notBefore,
    notAfter: new Date(Math.min(next.notAfter.getTime(), signer.notAfter.getTime())),
    publicKey: next.publicKey,
    extensions: [...caExtensions(x, commonName, next.publicKey), ...signer.keyIdentifier],
  }

  return certify(x, content, signer.key)
}

/** Signing data of one CA. */
const signerOf = (x: Structures, ca: KeyPair) => {
  const issuer = read(x, ca.cert)
  // Programs derive it from the key in different ways, or leave it out. OpenSSL finds no issuer for
  // another one than the CA's.
  const own = issuer.extension(x.id_ce_subjectKeyIdentifier)
  const keyIdentifier =
    own && new x.KeyIdentifier(x.AsnConvert.parse(own.extnValue, x.SubjectKeyIdentifier).buffer)

  return {
    ...issuer,
    key: createPrivateKey(ca.key),
    keyIdentifier: keyIdentifier
      ? [
          x.extension(
            x.id_ce_authorityKeyIdentifier,
            false,
            new x.AuthorityKeyIdentifier({ keyIdentifier }),
          ),
        ]
      : [],
  }
}

/** Read once: a cluster of seven machines has fifty leaves. */
const signers = new WeakMap<KeyPair, ReturnType<typeof signerOf>>()

interface Leaf extends Omit<Subject, 'authority' | 'organization'> {
  /** Kubernetes reads each as a group. */
  organization?: string | readonly string[]
  lifetimeMs?: number
}

/**
 * Issues a leaf certificate. It expires no later than its CA, because the chain would be invalid
 * afterwards.
 */
export const issueLeaf = async (subject: Leaf, ca: KeyPair, nowMs: number): Promise<KeyPair> => {
  const [x, keys] = await Promise.all([load(), generate()])
  const signer = signers.get(ca) ?? signerOf(x, ca)
  signers.set(ca, signer)

  const names = splitNames(subject.names)
  const all = [...names.dns, ...names.ip].map(
    (name) => new x.GeneralName(isIP(name) ? { iPAddress: name } : { dNSName: name }),
  )
  const usages = subject.usages.map((usage) =>
    usage === 'server' ? x.id_kp_serverAuth : x.id_kp_clientAuth,
  )
  const endMs = subject.lasting
    ? Number.POSITIVE_INFINITY
    : nowMs + (subject.lifetimeMs ?? lifetimes.leafMs)

  const content = {
    subject: subjectName(x, subject.commonName, [subject.organization ?? []].flat()),
    issuer: signer.name,
    notBefore: wholeSeconds(Math.max(nowMs - backdateMs, signer.notBefore.getTime())),
    notAfter: wholeSeconds(Math.min(endMs, signer.notAfter.getTime())),
    publicKey: x.AsnConvert.parse(keys.publicKey, x.SubjectPublicKeyInfo),
    extensions: [
      x.extension(x.id_ce_basicConstraints, true, new x.BasicConstraints({ cA: false })),
      x.extension(
        x.id_ce_keyUsage,
        true,
        new x.KeyUsage(x.KeyUsageFlags.digitalSignature | x.KeyUsageFlags.keyEncipherment),
      ),
      x.extension(x.id_ce_extKeyUsage, false, new x.ExtendedKeyUsage(usages)),
      ...signer.keyIdentifier,
      ...(all.length > 0
        ? [x.extension(x.id_ce_subjectAltName, false, new x.SubjectAlternativeName(all))]
        : []),
    ],
  }

  return { cert: certify(x, content, signer.key), key: keys.privateKey }
}
