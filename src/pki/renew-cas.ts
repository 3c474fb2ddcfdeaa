import { X509Certificate } from 'node:crypto'
import { caDigest, formatOriginalCaUri } from '../render/identity.js'
import { caNames, caPath, casExist, commonNames, readCAs } from './cas.js'
import { type KeyPair, reissueCa } from './issue.js'
import { keepInRotation } from './rotation.js'
import { replaceFile } from './store.js'

const isValidAfter = ({ cert }: KeyPair, untilMs: number): boolean =>
  Date.parse(new X509Certificate(cert).validTo) > untilMs

/** Whether `renewCAs` would change anything. */
export const hasExpiringCAs = async (
  dir: string,
  withinMs: number,
  nowMs: number,
): Promise<boolean> => {
  if (!(await casExist(dir))) return false

  const { certificates } = await readCAs(dir)
  return Object.values(certificates).some(
    (signingPair) =>
      ![signingPair, ...signingPair.others].every((pair) => isValidAfter(pair, nowMs + withinMs)),
  )
}

/**
 * Issues the certificates of CAs that expire within `withinMs` again, with the same keys.
 * Everything that they have signed is valid under both certificates, so machines can change in any
 * order, and other operators and backups can have any of them. Returns the common names of these
 * CAs.
 */
export const renewCAs = async (dir: string, withinMs: number, nowMs: number): Promise<string[]> => {
  if (!(await casExist(dir))) return []

  const { certificates } = await readCAs(dir)
  const renewedNames: string[] = []
  for (const name of caNames) {
    const { others, keyless, ...signingPair } = certificates[name]
    const pairs: KeyPair[] = [signingPair, ...others]
    const latestCerts = await Promise.all(
      pairs.map((pair) =>
        isValidAfter(pair, nowMs + withinMs)
          ? pair.cert
          : reissueCa(pair, commonNames[name], formatOriginalCaUri(caDigest(pair.cert)), nowMs),
      ),
    )

    if (latestCerts.every((cert, i) => cert === pairs[i]?.cert)) continue

    await keepInRotation(
      dir,
      name,
      new Map(pairs.map(({ cert }, i) => [cert, latestCerts[i] ?? cert])),
    )
    await replaceFile(caPath(dir, `${name}.crt`), [...latestCerts, ...keyless].join(''))
    renewedNames.push(commonNames[name])
  }

  return renewedNames
}
