// Generates keys, and builds and signs X.509 certificates for CAs and leaves. Stores nothing.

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
import { getSignatureAlgorithm } from './signature.js'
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

const importAsn1 = async () => {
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

type Asn1 = Awaited<ReturnType<typeof importAsn1>>

let asn1Module: Promise<Asn1> | undefined

/**
 * Loads the ASN.1 structures of certificates. Importing them takes 0.1 s, so they are loaded only
 * when the first certificate is issued.
 */
const loadAsn1 = (): Promise<Asn1> => {
  asn1Module ??= importAsn1()
  return asn1Module
}

const ellipticCurve = {
  namedCurve: 'P-256',
  publicKeyEncoding: { type: 'spki', format: 'der' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
} as const satisfies ECKeyPairOptions<'der', 'pem'>

const generateEcKeyPair = (): Promise<{ publicKey: Buffer; privateKey: string }> =>
  promisify(generateKeyPair)('ec', ellipticCurve)

/**
 * Positive and below 2^127: RFC 5280 allows at most 20 octets, and the leading zero bit avoids
 * padding.
 */
const generateSerialNumber = (): ArrayBuffer => {
  const bytes = new Uint8Array(randomBytes(16))
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x01
  return bytes.buffer
}

const toWholeSeconds = (ms: number): Date => new Date(Math.floor(ms / 1000) * 1000)

const organizationOid = '2.5.4.10'
const commonNameOid = '2.5.4.3'

const buildSubjectName = (
  asn1: Asn1,
  commonName: string,
  organizations: readonly string[] = [],
): Name => {
  const toAttribute = (type: string, utf8String: string) =>
    new asn1.RelativeDistinguishedName([
      new asn1.AttributeTypeAndValue({ type, value: new asn1.AttributeValue({ utf8String }) }),
    ])

  return new asn1.Name([
    ...organizations.map((name) => toAttribute(organizationOid, name)),
    toAttribute(commonNameOid, commonName),
  ])
}

interface CertificateContent {
  subject: Name
  issuer: Name
  notBefore: Date
  notAfter: Date
  publicKey: SubjectPublicKeyInfo
  extensions: Extension[]
}

/** Signs a certificate. Returns it as PEM. */
const signCertificate = (
  asn1: Asn1,
  { notBefore, notAfter, publicKey, extensions, ...names }: CertificateContent,
  key: KeyObject,
): string => {
  const { hash, ...identifier } = getSignatureAlgorithm(key) ?? {}
  if (hash === undefined) {
    throw new Error(
      `a key of the type ${key.asymmetricKeyType} cannot sign certificates for Kubernetes`,
    )
  }

  const algorithm: AlgorithmIdentifier = new asn1.AlgorithmIdentifier(identifier)
  const tbsCertificate = new asn1.TBSCertificate({
    version: asn1.Version.v3,
    serialNumber: generateSerialNumber(),
    signature: algorithm,
    validity: new asn1.Validity({ notBefore, notAfter }),
    subjectPublicKeyInfo: publicKey,
    extensions: new asn1.Extensions(extensions),
    ...names,
  })

  const tbsCertificateRaw = asn1.AsnConvert.serialize(tbsCertificate)
  const signature = sign(hash, Buffer.from(tbsCertificateRaw), key)
  const signatureValue = new Uint8Array(signature).buffer

  const certificate = new asn1.Certificate({
    tbsCertificate,
    tbsCertificateRaw,
    signatureAlgorithm: algorithm,
    signatureValue,
  })

  return new X509Certificate(new Uint8Array(asn1.AsnConvert.serialize(certificate))).toString()
}

/**
 * Generates the PEM key pair that signs service account tokens. An RSA key is succeeded by another
 * RSA key, because services outside the cluster may accept only RSA signatures.
 */
export const generateSigningKey = async (
  previous?: string,
): Promise<{ key: string; pub: string }> => {
  const modulusLength = previous && createPublicKey(previous).asymmetricKeyDetails?.modulusLength
  const rsaKey =
    modulusLength && (await promisify(generateKeyPair)('rsa', { modulusLength })).privateKey
  const key = rsaKey
    ? rsaKey.export({ type: 'pkcs8', format: 'pem' }).toString()
    : (await generateEcKeyPair()).privateKey

  return { key, pub: createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString() }
}

const computeKeyIdentifier = ({ subjectPublicKey }: SubjectPublicKeyInfo): ArrayBuffer =>
  new Uint8Array(createHash('sha1').update(Buffer.from(subjectPublicKey)).digest()).buffer

/** The same usages and DNS name as kubeadm's. */
const buildCaExtensions = (
  asn1: Asn1,
  commonName: string,
  publicKey: SubjectPublicKeyInfo,
  uris: readonly string[] = [],
) => [
  asn1.extension(asn1.id_ce_basicConstraints, true, new asn1.BasicConstraints({ cA: true })),
  asn1.extension(
    asn1.id_ce_keyUsage,
    true,
    new asn1.KeyUsage(
      asn1.KeyUsageFlags.digitalSignature |
        asn1.KeyUsageFlags.keyEncipherment |
        asn1.KeyUsageFlags.keyCertSign,
    ),
  ),
  asn1.extension(
    asn1.id_ce_subjectKeyIdentifier,
    false,
    new asn1.SubjectKeyIdentifier(computeKeyIdentifier(publicKey)),
  ),
  asn1.extension(
    asn1.id_ce_subjectAltName,
    false,
    new asn1.SubjectAlternativeName([
      new asn1.GeneralName({ dNSName: commonName }),
      ...uris.map(
        (uniformResourceIdentifier) => new asn1.GeneralName({ uniformResourceIdentifier }),
      ),
    ]),
  ),
]

/** Creates a self-signed CA. */
export const generateCa = async (commonName: string, nowMs: number): Promise<KeyPair> => {
  const [asn1, keys] = await Promise.all([loadAsn1(), generateEcKeyPair()])
  const publicKey = asn1.AsnConvert.parse(keys.publicKey, asn1.SubjectPublicKeyInfo)
  const name = buildSubjectName(asn1, commonName)

  const content = {
    subject: name,
    issuer: name,
    notBefore: toWholeSeconds(nowMs - backdateMs),
    notAfter: toWholeSeconds(nowMs + lifetimes.caMs),
    publicKey,
    extensions: buildCaExtensions(asn1, commonName, publicKey),
  }

  return {
    cert: signCertificate(asn1, content, createPrivateKey(keys.privateKey)),
    key: keys.privateKey,
  }
}

/** Parses the fields that are needed to reissue a certificate or to sign with it. */
const parseCertificate = (asn1: Asn1, certificate: string) => {
  const { tbsCertificate } = asn1.AsnConvert.parse(
    new X509Certificate(certificate).raw,
    asn1.Certificate,
  )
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
 * The constraints on a CA: whether it may sign only certain names, and whether it is forbidden to
 * sign subordinate CAs.
 */
export const getCaConstraints = async (
  certificate: string,
): Promise<{ names: boolean; authorities: boolean }> => {
  const asn1 = await loadAsn1()
  const { extension } = parseCertificate(asn1, certificate)
  const basicConstraints = extension(asn1.id_ce_basicConstraints)

  return {
    names: extension(asn1.id_ce_nameConstraints) !== undefined,
    authorities:
      basicConstraints !== undefined &&
      asn1.AsnConvert.parse(basicConstraints.extnValue, asn1.BasicConstraints).pathLenConstraint ===
        0,
  }
}

/**
 * Reissues a CA certificate with the same key and subject but a later expiry, so everything that
 * the CA has signed is valid under both. `notBefore` stays, so that a clock that runs ahead cannot
 * create a certificate that is not valid yet. The constraints stay too, as does the key identifier,
 * to which issued certificates refer. `uri` is added to the alternative names. An intermediate CA
 * becomes self-signed.
 */
export const reissueCa = async (
  ca: KeyPair,
  commonName: string,
  uri: string,
  nowMs: number,
): Promise<string> => {
  const asn1 = await loadAsn1()
  const { name, notBefore, publicKey, extension } = parseCertificate(asn1, ca.cert)
  const extensions = buildCaExtensions(asn1, commonName, publicKey, [uri]).map((newExtension) => {
    if (newExtension.extnID === asn1.id_ce_subjectAltName) return newExtension
    return extension(newExtension.extnID) ?? newExtension
  })

  const content = {
    subject: name,
    issuer: name,
    notBefore,
    notAfter: toWholeSeconds(nowMs + lifetimes.caMs),
    publicKey,
    extensions,
  }

  return signCertificate(asn1, content, createPrivateKey(ca.key))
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
  const asn1 = await loadAsn1()
  const signer = buildSigner(asn1, previous)
  const next = parseCertificate(asn1, successor)

  const content = {
    subject: next.name,
    issuer: signer.name,
    notBefore: next.notBefore,
    notAfter: new Date(Math.min(next.notAfter.getTime(), signer.notAfter.getTime())),
    publicKey: next.publicKey,
    extensions: [...buildCaExtensions(asn1, commonName, next.publicKey), ...signer.keyIdentifier],
  }

  return signCertificate(asn1, content, signer.key)
}

/** Signing data of one CA. */
const buildSigner = (asn1: Asn1, ca: KeyPair) => {
  const issuer = parseCertificate(asn1, ca.cert)
  // Tools derive the key identifier in different ways or omit it, so it is copied from the CA.
  // OpenSSL finds no issuer if the two differ.
  const subjectKeyId = issuer.extension(asn1.id_ce_subjectKeyIdentifier)
  const keyIdentifier =
    subjectKeyId &&
    new asn1.KeyIdentifier(
      asn1.AsnConvert.parse(subjectKeyId.extnValue, asn1.SubjectKeyIdentifier).buffer,
    )

  return {
    ...issuer,
    key: createPrivateKey(ca.key),
    keyIdentifier: keyIdentifier
      ? [
          asn1.extension(
            asn1.id_ce_authorityKeyIdentifier,
            false,
            new asn1.AuthorityKeyIdentifier({ keyIdentifier }),
          ),
        ]
      : [],
  }
}

/** Caches parsed CAs: a cluster of seven machines has fifty leaf certificates. */
const signers = new WeakMap<KeyPair, ReturnType<typeof buildSigner>>()

interface LeafRequest extends Omit<Subject, 'authority' | 'organization'> {
  /** Kubernetes reads each as a group. */
  organization?: string | readonly string[]
  lifetimeMs?: number
}

/**
 * Issues a leaf certificate. It expires no later than its CA, because the chain would be invalid
 * afterwards.
 */
export const issueLeaf = async (
  subject: LeafRequest,
  ca: KeyPair,
  nowMs: number,
): Promise<KeyPair> => {
  const [asn1, keys] = await Promise.all([loadAsn1(), generateEcKeyPair()])
  const signer = signers.get(ca) ?? buildSigner(asn1, ca)
  signers.set(ca, signer)

  const names = splitNames(subject.names)
  const altNames = [...names.dns, ...names.ip].map(
    (name) => new asn1.GeneralName(isIP(name) ? { iPAddress: name } : { dNSName: name }),
  )
  const usages = subject.usages.map((usage) =>
    usage === 'server' ? asn1.id_kp_serverAuth : asn1.id_kp_clientAuth,
  )
  const endMs = subject.lastsAsLongAsCa
    ? Number.POSITIVE_INFINITY
    : nowMs + (subject.lifetimeMs ?? lifetimes.leafMs)

  const content = {
    subject: buildSubjectName(asn1, subject.commonName, [subject.organization ?? []].flat()),
    issuer: signer.name,
    notBefore: toWholeSeconds(Math.max(nowMs - backdateMs, signer.notBefore.getTime())),
    notAfter: toWholeSeconds(Math.min(endMs, signer.notAfter.getTime())),
    publicKey: asn1.AsnConvert.parse(keys.publicKey, asn1.SubjectPublicKeyInfo),
    extensions: [
      asn1.extension(asn1.id_ce_basicConstraints, true, new asn1.BasicConstraints({ cA: false })),
      asn1.extension(
        asn1.id_ce_keyUsage,
        true,
        new asn1.KeyUsage(asn1.KeyUsageFlags.digitalSignature | asn1.KeyUsageFlags.keyEncipherment),
      ),
      asn1.extension(asn1.id_ce_extKeyUsage, false, new asn1.ExtendedKeyUsage(usages)),
      ...signer.keyIdentifier,
      ...(altNames.length > 0
        ? [
            asn1.extension(
              asn1.id_ce_subjectAltName,
              false,
              new asn1.SubjectAlternativeName(altNames),
            ),
          ]
        : []),
    ],
  }

  return { cert: signCertificate(asn1, content, signer.key), key: keys.privateKey }
}
