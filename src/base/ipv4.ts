import { isIPv4 } from 'node:net'

/** A range of IPv4 addresses, including both ends. */
export interface Range {
  first: number
  last: number
}

/**
 * Converts a dotted quad to a number. Returns undefined if the text is not an address. Leading
 * zeros are invalid, because some tools read them as octal.
 */
export const parseAddress = (text: string): number | undefined =>
  isIPv4(text) ? Buffer.from(text.split('.').map(Number)).readUInt32BE() : undefined

export const formatAddress = (address: number): string =>
  [24, 16, 8, 0].map((shift) => Math.floor(address / 2 ** shift) % 256).join('.')

/**
 * Converts `a.b.c.d/n` to its addresses and ignores the host bits. Undefined if the text is not a
 * CIDR.
 */
export const parseCidr = (text: string): (Range & { length: number }) | undefined => {
  const [base = '', length = '', ...rest] = text.split('/')
  const address = parseAddress(base)
  const isValidLength = /^(0|[1-9]\d?)$/.test(length) && Number(length) <= 32
  if (address === undefined || rest.length > 0 || !isValidLength) return undefined

  const size = 2 ** (32 - Number(length))
  const first = Math.floor(address / size) * size
  return { first, last: first + size - 1, length: Number(length) }
}

/** Converts a CIDR or `first-last`, the two formats of MetalLB address pools. */
export const parsePool = (text: string): Range | undefined => {
  if (text.includes('/')) return parseCidr(text)

  const [from = '', to = from, ...rest] = text.split('-').map((part) => part.trim())
  const first = parseAddress(from)
  const last = parseAddress(to)
  if (first === undefined || last === undefined || rest.length > 0) return undefined

  return first <= last ? { first, last } : undefined
}

export const rangesOverlap = (a: Range, b: Range): boolean => a.first <= b.last && b.first <= a.last

export const isInRange = (address: number, range: Range): boolean =>
  address >= range.first && address <= range.last

const includesAddress = (range: Range | undefined, text: string): boolean => {
  const address = parseAddress(text)
  return range !== undefined && address !== undefined && isInRange(address, range)
}

/** False if the address or the subnet is invalid. */
export const isInSubnet = (address: string, subnet: string): boolean =>
  includesAddress(parseCidr(subnet), address)

/** False if the address or the pool is invalid. See `parsePool`. */
export const isInPool = (address: string, pool: string): boolean =>
  includesAddress(parsePool(pool), address)

/** Parses a subnet that has already been validated. */
const requireSubnet = (text: string): Range & { length: number } => {
  const subnet = parseCidr(text)
  if (!subnet) throw new TypeError(`${text} is no subnet`)
  return subnet
}

/** Prefix length of a valid subnet: 24 of "10.99.0.0/24". */
export const getPrefixLength = (subnet: string): number => requireSubnet(subnet).length

/**
 * The address at an offset from the network address of a valid subnet. Negative offsets count from
 * the end: -1 is the broadcast address.
 */
export const getAddressAt = (subnet: string, offset: number): string => {
  const { first, last } = requireSubnet(subnet)
  return formatAddress(offset < 0 ? last + 1 + offset : first + offset)
}

/**
 * Whether two valid subnets share an address. Either may be written as a host address with a prefix
 * length.
 */
export const subnetsOverlap = (a: string, b: string): boolean =>
  rangesOverlap(requireSubnet(a), requireSubnet(b))

/** Like `subnetsOverlap`, but false if either subnet is invalid. */
export const subnetsOverlapIfValid = (a: string, b: string): boolean =>
  parseCidr(a) !== undefined && parseCidr(b) !== undefined && subnetsOverlap(a, b)
