import { X509Certificate } from 'node:crypto'
import { authorityDigest, nameOfFirst } from '../render/identity.js'
import { authoritiesExist, authorityNames, authorityPath, commonNames, readAuthorities } from './authorities.js'
import { issueAgain, type KeyPair } from './issue.js'
import { keepInRotation } from './rotation.js'
import { replaceFile } from './store.js'

const lastsLonger = ({ cert }: KeyPair, untilMs: number): boolean => Date.parse(new X509Certificate(cert).validTo) > untilMs

/** Whether `renewAuthorities` would change anything. */
export const hasOldAuthorities = async (dir: string, withinMs: number, nowMs: number): Promise<boolean> => {
  if (!(await authoritiesExist(dir))) return false
  const { certificates } = await readAuthorities(dir)
  return Object.values(certificates).some((signing) => ![signing, ...signing.others].every((pair) => lastsLonger(pair, nowMs + withinMs)))
}

/**
 * Issues the certificates of authorities that expire within `withinMs` again, with the same keys. Everything that they have signed is valid
 * under both certificates, so machines can change in any order, and other operators and backups can have any of them. Returns the common
 * names of these authorities.
 */
export const renewAuthorities = async (dir: string, withinMs: number, nowMs: number): Promise<string[]> => {
  if (!(await authoritiesExist(dir))) return []
  const { certificates } = await readAuthorities(dir)
  const renewed: string[] = []
  for (const name of authorityNames) {
    const { others, keyless, ...signing } = certificates[name]
    const pairs: KeyPair[] = [signing, ...others]
    const latest = await Promise.all(
      pairs.map((pair) =>
        lastsLonger(pair, nowMs + withinMs)
          ? pair.cert
          : issueAgain(pair, commonNames[name], nameOfFirst(authorityDigest(pair.cert)), nowMs),
      ),
    )
    if (latest.every((cert, i) => cert === pairs[i]?.cert)) continue
    await keepInRotation(dir, name, new Map(pairs.map(({ cert }, i) => [cert, latest[i] ?? cert])))
    await replaceFile(authorityPath(dir, `${name}.crt`), [...latest, ...keyless].join(''))
    renewed.push(commonNames[name])
  }
  return renewed
}
