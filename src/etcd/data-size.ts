// Estimates the size of an etcd database after compaction and defragmentation. The size "in use"
// that a member reports includes the history and deleted keys, and API servers cannot compact these
// while etcd rejects writes.

import { fallBackTo } from '../base/trace.js'
import type { MemberClient } from './access.js'

type RangeClient = Pick<MemberClient, 'range'>

const timeoutMs = 3000

/** Reading all values burdens the member, so checks that poll reuse an estimate for this long. */
const maxAgeMs = 60_000

/** A value can have 1.5 MiB, and the member holds a whole response in memory. */
const keysPerPage = 32

/** Allowances for the revisions that are stored with a key, and for partly filled pages. */
const bytesPerKey = 64
const pageOverhead = 1.25

const readDataBytes = async (client: RangeClient): Promise<number | undefined> => {
  const endMs = performance.now() + timeoutMs
  const options = { rangeEnd: '\0', limit: keysPerPage, serializable: true, deadlineMs: timeoutMs }
  let lastKey = ''
  let bytes = 0

  while (performance.now() < endMs) {
    const { kvs, more } = await client.range(`${lastKey}\0`, options)
    for (const { key, value } of kvs) {
      bytes += key.length + value.length + bytesPerKey
      lastKey = key
    }

    if (!more) return bytes * pageOverhead
  }

  return undefined
}

const estimates = new WeakMap<RangeClient, { atMs: number; bytes: Promise<number | undefined> }>()

/** The space that the current keys need. Undefined if they cannot be read in a few seconds. */
export const estimateDataBytes = (client: RangeClient): Promise<number | undefined> => {
  const previous = estimates.get(client)
  if (previous && performance.now() - previous.atMs < maxAgeMs) return previous.bytes

  const bytes = readDataBytes(client).catch(fallBackTo(undefined))
  estimates.set(client, { atMs: performance.now(), bytes })
  return bytes
}
