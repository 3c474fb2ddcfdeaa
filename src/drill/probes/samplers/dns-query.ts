import { isIPv4 } from 'node:net'
import { parseIpv6 } from '../../../base/ipv6.js'

const recordTypes = { A: 1, PTR: 12 }

/** The name whose PTR record names an address (RFC 1035, RFC 3596). */
export const getReverseName = (address: string): string => {
  if (isIPv4(address)) return `${address.split('.').reverse().join('.')}.in-addr.arpa`

  const digits = (parseIpv6(address) ?? 0n).toString(16).padStart(32, '0')
  return `${[...digits].reverse().join('.')}.ip6.arpa`
}

/** A DNS query (RFC 1035). Its first two bytes are the id of the query. */
export const buildDnsQuery = (name: string, type: keyof typeof recordTypes = 'A'): Uint8Array => {
  const labels = name
    .split('.')
    .flatMap((label) => [Buffer.from([label.length]), Buffer.from(label, 'latin1')])

  // Recursion desired, one question.
  const header = Buffer.from([0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0])
  // End of the name, type, class IN.
  const trailer = Buffer.from([0, 0, recordTypes[type], 0, 1])

  return Buffer.concat([header, ...labels, trailer])
}

/**
 * Pattern of a successful response from its third byte on: a response, no error, at least one
 * record.
 */
export const dnsSuccessPattern =
  '^[\\x80-\\xff][\\x00\\x10\\x20\\x30\\x40\\x50\\x60\\x70\\x80\\x90\\xa0\\xb0\\xc0\\xd0\\xe0\\xf0]..\\x00[^\\x00]'
