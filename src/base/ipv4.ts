/** A range of IPv4 addresses, including both ends. */
export interface Range {
  first: number
  last: number
}

/**
 * Converts a dotted quad to a number; undefined if the text is not an address. Leading zeros are
 * invalid: some programs read them as octal.
 */
export const parseAddress = (text: string): number | undefined => {
  const parts = text.split('.')
  if (
    parts.length !== 4 ||
    !parts.every((part) => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) <= 255)
  ) {
    return undefined
  }

  return parts.reduce((n, part) => n * 256 + Number(part), 0)
}

export const formatAddress = (n: number): string =>
  [24, 16, 8, 0].map((shift) => Math.floor(n / 2 ** shift) % 256).join('.')

/**
 * Converts `a.b.c.d/n` to its addresses and ignores the host bits. Undefined if the text is not a
 * CIDR.
 */
export const parseCidr = (text: string): (Range & { length: number }) | undefined => {
  const [address = '', length = '', ...rest] = text.split('/')
  const n = parseAddress(address)
  if (n === undefined || rest.length > 0 || !/^(0|[1-9]\d?)$/.test(length) || Number(length) > 32) {
    return undefined
  }

  const size = 2 ** (32 - Number(length))
  const first = Math.floor(n / size) * size
  return { first, last: first + size - 1, length: Number(length) }
}

/** Converts a CIDR or `first-last`, the two formats of MetalLB address pools. */
export const parsePool = (text: string): Range | undefined => {
  if (text.includes('/')) return parseCidr(text)

  const [from = '', to = from, ...rest] = text.split('-').map((part) => part.trim())
  const first = parseAddress(from)
  const last = parseAddress(to)
  return first === undefined || last === undefined || rest.length > 0 || last < first
    ? undefined
    : { first, last }
}

export const overlaps = (a: Range, b: Range): boolean => a.first <= b.last && b.first <= a.last

export const within = (address: number, range: Range): boolean =>
  address >= range.first && address <= range.last

/** Converts a subnet that was validated before. */
const subnetOf = (text: string): Range & { length: number } => {
  const subnet = parseCidr(text)
  if (!subnet) throw new TypeError(`${text} is no subnet`)
  return subnet
}

/** Prefix length of a valid subnet: 24 of "10.99.0.0/24". */
export const prefixLength = (subnet: string): number => subnetOf(subnet).length

/**
 * The n-th address of a valid subnet, counted from its network address. Negative numbers count from
 * the end: -1 is the broadcast address.
 */
export const addressAt = (subnet: string, n: number): string => {
  const { first, last } = subnetOf(subnet)
  return formatAddress(n < 0 ? last + 1 + n : first + n)
}

/**
 * Whether two valid subnets share an address. Either may be written as a host address with a prefix
 * length.
 */
export const subnetsOverlap = (a: string, b: string): boolean => overlaps(subnetOf(a), subnetOf(b))
