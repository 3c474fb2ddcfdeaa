import { isIPv6 } from 'node:net'
import ipaddr from 'ipaddr.js'

/** An IPv6 subnet, including both ends. */
export interface Ipv6Subnet {
  first: bigint
  last: bigint
  length: number
}

const isAddress = (text: string): boolean => isIPv6(text) && !text.includes('%')

/** An IPv6 address as `ip` prints it (RFC 5952). Other input is returned unchanged. */
export const normalizeIpv6 = (text: string): string =>
  isAddress(text) ? ipaddr.parse(text).toString() : text

/** Converts an address to a number. Returns undefined if the text is not an IPv6 address. */
export const parseIpv6 = (text: string): bigint | undefined =>
  isAddress(text)
    ? BigInt(`0x${Buffer.from(ipaddr.parse(text).toByteArray()).toString('hex')}`)
    : undefined

export const formatIpv6 = (address: bigint): string =>
  ipaddr.fromByteArray([...Buffer.from(address.toString(16).padStart(32, '0'), 'hex')]).toString()

/** Converts `ADDRESS/LENGTH` and ignores the host bits. Undefined if the text is not a CIDR. */
export const parseIpv6Subnet = (text: string): Ipv6Subnet | undefined => {
  const [, base = '', length = ''] = /^(.*)\/(0|[1-9]\d*)$/.exec(text) ?? []
  const address = parseIpv6(base)
  if (address === undefined || Number(length) > 128) return undefined

  const size = 1n << BigInt(128 - Number(length))
  const first = (address / size) * size
  return { first, last: first + size - 1n, length: Number(length) }
}

/** A subnet without host bits, as `ip` prints it. Other input is returned unchanged. */
export const normalizeIpv6Subnet = (text: string): string => {
  const subnet = parseIpv6Subnet(text)
  return subnet ? `${formatIpv6(subnet.first)}/${subnet.length}` : text
}
