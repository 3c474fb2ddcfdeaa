import { X509Certificate } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import { type CertificateAuthorities, caNames } from './cas.js'
import { leavesDirectory, splitPair } from './leaves.js'

export interface Expiry {
  /** `ca` for a CA, `cp-1/etcd/peer` for a leaf. */
  name: string
  /** ISO 8601, UTC. */
  notAfter: string
  /** Whole days, rounded down. Negative after the expiry. */
  daysLeft: number
}

const getExpiry = (name: string, cert: string, nowMs: number): Expiry => {
  const notAfter = new Date(new X509Certificate(cert).validTo)
  return {
    name,
    notAfter: notAfter.toISOString(),
    daysLeft: Math.floor((notAfter.getTime() - nowMs) / 86_400_000),
  }
}

/**
 * All stored certificates, earliest expiry first. Omits unreadable leaves, because the next run
 * issues them again.
 */
export const listExpiry = async (
  dir: string,
  cas: CertificateAuthorities,
  nowMs: number,
): Promise<Expiry[]> => {
  const directory = leavesDirectory(dir)
  const files = await readdir(directory, { recursive: true }).catch(fallBackTo([]))
  const leaves = await Promise.all(
    files
      .filter((file) => file.endsWith('.pem'))
      .map(async (file) => {
        const pair = splitPair(await readFile(join(directory, file), 'utf8').catch(fallBackTo('')))
        return pair ? [getExpiry(file.slice(0, -'.pem'.length), pair.cert, nowMs)] : []
      }),
  )

  return [
    ...caNames.map((name) => getExpiry(name, cas.certificates[name].cert, nowMs)),
    ...leaves.flat(),
  ].sort((a, b) => a.notAfter.localeCompare(b.notAfter) || a.name.localeCompare(b.name))
}
