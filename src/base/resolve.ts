import { lookup } from 'node:dns/promises'
import { unlessAborted } from './unless-aborted.js'

/** Returns the IPv4 addresses of a name. Throws an error with the reason if it has none. */
export type Resolve = (name: string) => Promise<string[]>

/**
 * Longer than the C library waits for the first name server (resolv.conf(5)), so that the second
 * one is asked.
 */
const timeoutMs = 8000

const silence = 'no name server answers'

const reasons: Readonly<Record<string, string>> = {
  ENOTFOUND: 'it has no IPv4 address',
  EAI_AGAIN: silence,
}

/** Resolves a name as other programs on this computer do, also with /etc/hosts. */
export const resolveHere: Resolve = async (name) => {
  const asked = lookup(name, { family: 4, all: true }).catch((cause: NodeJS.ErrnoException) => {
    throw new Error(reasons[cause.code ?? ''] ?? cause.message, { cause })
  })
  const found = await unlessAborted(asked, AbortSignal.timeout(timeoutMs))
  if (!found) throw new Error(silence)

  return [...new Set(found.map(({ address }) => address))].sort()
}
