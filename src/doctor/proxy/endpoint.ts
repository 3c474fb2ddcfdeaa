import { hasPlaceholder } from './placeholder.js'

export interface Endpoint {
  address: string
  /** As written. Undefined without a port. */
  portText: string | undefined
  port: number | undefined
}

/** Splits `10.0.0.1:6443`, `[::1]:6443`, `:::6443` or `name`. */
export const splitEndpoint = (text: string): Endpoint => {
  const colon = text.endsWith(']') ? -1 : text.lastIndexOf(':')
  const portText = colon < 0 ? undefined : text.slice(colon + 1)
  const address = (colon < 0 ? text : text.slice(0, colon)).replace(/^\[(.*)\]$/, '$1')
  return { address, portText, port: /^\d+$/.test(portText ?? '') ? Number(portText) : undefined }
}

/** Returns `*` for any wildcard address, and undefined for a placeholder. */
export const normaliseListenAddress = (address: string): string | undefined => {
  if (['', '*', '0.0.0.0', '::', '0'].includes(address)) return '*'
  return hasPlaceholder(address) ? undefined : address
}

/** Explains why an address or port is invalid, if it is. */
export const describeInvalidEndpoint = ({ address, port }: Endpoint): string | undefined => {
  if (port !== undefined && port > 65_535) return `${port} is not a port`
  if (!/^\d+(\.\d+){3,}$/.test(address)) return undefined

  // A leading zero means octal (inet_aton).
  const isInvalidOctet = (octet: string): boolean =>
    octet.startsWith('0') ? /[89]/.test(octet) : Number(octet) > 255

  const octets = address.split('.')
  const isInvalid = octets.length > 4 || octets.some(isInvalidOctet)
  return isInvalid ? `${address} is not an IP address` : undefined
}
