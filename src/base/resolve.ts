import { lookup } from 'node:dns/promises'
import { unlessAborted } from './unless-aborted.js'

/** Returns the IPv4 addresses of a name. Throws an error with the reason if it has none. */
export type Resolve = (name: string) => Promise<string[]>

/**
 * Longer than the C library waits for the first name server (resolv.conf(5)), so that the second
 * one is queried.
 */
const timeoutMs = 8000

const timeoutMessage = 'no name server answers'

const reasons: Readonly<Record<string, string>> = {
  ENOTFOUND: 'it has no IPv4 address',
  EAI_AGAIN: timeoutMessage,
}

/** Resolves a name with the system resolver, which includes /etc/hosts. */
export const resolveLocally: Resolve = async (name) => {
  const query = lookup(name, { family: 4, all: true }).catch((cause: NodeJS.ErrnoException) => {
    throw new Error(reasons[cause.code ?? ''] ?? cause.message, { cause })
  })

  const records = await unlessAborted(query, AbortSignal.timeout(timeoutMs))
  if (!records) throw new Error(timeoutMessage)

  return [...new Set(records.map(({ address }) => address))].sort()
}
