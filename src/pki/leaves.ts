import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { alternativeNames } from '../base/alternative-names.js'
import { pemBlocks } from '../base/pem.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { lifetimes } from '../config/lifetimes.js'
import type { CertificateAuthorities } from './authorities.js'
import { backdateMs, issueLeaf, type KeyPair } from './issue.js'
import { createFile, replaceFile } from './store.js'
import { type Subject, splitNames } from './subjects.js'

/** Thrown in read-only mode. Caught within this directory. */
export class NotIssued extends Error {
  override readonly name = 'NotIssued'
}

const usageOids = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const

const issuers = new WeakMap<KeyPair, X509Certificate>()

/** Certificate of a CA, read once: reading it takes longer than most checks of a leaf. */
const issuerOf = (ca: KeyPair): X509Certificate => {
  const issuer = issuers.get(ca) ?? new X509Certificate(ca.cert)
  issuers.set(ca, issuer)
  return issuer
}

/**
 * Whether a certificate has the right content, is signed by the current CA, is valid for long
 * enough, and was issued at `sinceMs` or later.
 */
const isCurrent = (
  pair: KeyPair,
  subject: Subject,
  ca: KeyPair,
  nowMs: number,
  sinceMs: number,
): boolean => {
  try {
    const certificate = new X509Certificate(pair.cert)
    const issuer = issuerOf(ca)
    const issuedMs = Date.parse(certificate.validFrom)
    const desired = splitNames(subject.names)
    const had = splitNames(alternativeNames(certificate.subjectAltName))
    const who = [
      ...(subject.organization ? [`O=${subject.organization}`] : []),
      `CN=${subject.commonName}`,
    ].join('\n')

    // If the CA itself expires soon, its remaining time is sufficient.
    const enoughMs = Math.min(
      subject.lasting ? Number.POSITIVE_INFINITY : nowMs + lifetimes.renewMs,
      Date.parse(issuer.validTo),
    )

    return (
      certificate.subject === who &&
      had.dns.join() === desired.dns.join() &&
      had.ip.join() === desired.ip.join() &&
      [...(certificate.keyUsage ?? [])].sort().join() ===
        subject.usages
          .map((u) => usageOids[u])
          .sort()
          .join() &&
      Date.parse(certificate.validTo) >= enoughMs &&
      // A clock that was in the future may have issued it.
      issuedMs <= nowMs &&
      // Both are in whole seconds, as in certificates.
      issuedMs >= Math.floor((sinceMs - backdateMs) / 1000) * 1000 &&
      certificate.checkIssued(issuer) &&
      certificate.verify(issuer.publicKey) &&
      certificate.checkPrivateKey(createPrivateKey(pair.key))
    )
  } catch (error) {
    discardError(error)
    return false
  }
}

/**
 * Time since which a leaf must have been issued, ISO 8601. Kept, so that a renewal that was killed
 * goes on with the next change.
 */
const renewedFile = (dir: string): string => join(dir, 'renewed-since')

/** From now on no leaf that was issued earlier is current. */
export const renewLeaves = (dir: string, nowMs: number): Promise<void> =>
  replaceFile(renewedFile(dir), new Date(nowMs).toISOString())

/** Certificate and key are in one file, so that they always match. */
export const splitPair = (text: string): KeyPair | undefined => {
  const cert = pemBlocks(text, 'CERTIFICATE')[0]
  const key = pemBlocks(text, 'PRIVATE KEY')[0]
  return cert && key ? { cert, key } : undefined
}

export const leavesDirectory = (dir: string): string => join(dir, 'leaves')

/**
 * Stores every leaf under an id such as `cp-1/etcd/peer`. Returns stored leaves unchanged, byte for
 * byte, if they are still valid.
 */
export interface Leaves {
  get(id: string, subject: Subject): Promise<KeyPair>
}

/**
 * Only `store` writes. With the others, `get` throws NotIssued for a leaf that does not exist, and
 * with `read` also for one that is due. quorate's own credentials are always renewed: read-only
 * commands must continue to work, otherwise nothing would show the warning about expiring
 * certificates.
 */
type Mode = 'store' | 'renew-in-memory' | 'read'

export const openLeaves = (
  dir: string,
  cas: CertificateAuthorities,
  nowMs: () => number,
  mode: Mode,
): Leaves => {
  const leaves = keptLeaves(dir, cas, nowMs, mode)
  // A leaf that exists only in memory must be the same for each file that contains it.
  if (mode === 'renew-in-memory') return remembering(leaves)

  const last = new Map<string, Promise<unknown>>()
  return {
    // Requests for the same id run in sequence. Two at once would issue two certificates, and only
    // the later one would be stored.
    get: (id, subject) => {
      const mine = (last.get(id) ?? Promise.resolve()).then(() => leaves.get(id, subject))
      last.set(id, mine.catch(fallBackTo(undefined)))
      return mine
    },
  }
}

const remembering = (leaves: Leaves): Leaves => {
  const known = new Map<string, Promise<KeyPair>>()
  return {
    get: (id, subject) => {
      const leaf = known.get(id) ?? leaves.get(id, subject)
      known.set(id, leaf)
      return leaf
    },
  }
}

const keptLeaves = (
  dir: string,
  cas: CertificateAuthorities,
  nowMs: () => number,
  mode: Mode,
): Leaves => ({
  get: async (id, subject) => {
    const renewedMs = await readFile(renewedFile(dir), 'utf8').then(Date.parse, fallBackTo(0))
    // A time in the future is from a wrong clock. With it, no certificate would ever be new enough.
    const since = renewedMs > nowMs() ? 0 : renewedMs
    const path = join(leavesDirectory(dir), `${id}.pem`)
    const ca = cas.certificates[subject.authority]
    const read = async (): Promise<string | undefined> =>
      readFile(path, 'utf8').catch(fallBackTo(undefined))

    const kept = await read()
    const pair = kept === undefined ? undefined : splitPair(kept)

    // For a reader, a valid certificate is sufficient, even if the next change issues one that
    // lasts longer.
    const needed = mode === 'read' ? { ...subject, lasting: false } : subject
    if (pair && isCurrent(pair, needed, ca, nowMs(), since)) return pair

    // A reader gets credentials for itself without storing them. A missing kubeconfig of the user
    // means that the cluster was never built.
    const isTemporary = id.startsWith('operator/') && (kept !== undefined || id !== 'operator/user')
    const isRenewed = mode === 'renew-in-memory' && kept !== undefined
    if (mode !== 'store' && !isTemporary && !isRenewed) throw new NotIssued(id)

    const issued = await issueLeaf(subject, ca, nowMs())
    if (mode !== 'store') return issued

    const text = issued.cert + issued.key
    if (kept !== undefined) {
      await replaceFile(path, text)
      return issued
    }

    if (await createFile(path, text)) return issued

    // Another process issued it in the meantime. Both must return the same one.
    return splitPair((await read()) ?? '') ?? issued
  },
})
