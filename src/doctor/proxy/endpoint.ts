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

/** The address as `ProxyListener` has it. */
export const listenAddress = (address: string): string | undefined => {
  if (['', '*', '0.0.0.0', '::', '0'].includes(address)) return '*'
  return hasPlaceholder(address) ? undefined : address
}

/** Why no program can use an address or port. Undefined if it can. */
export const endpointFault = ({ address, port }: Endpoint): string | undefined => {
  if (port !== undefined && port > 65_535) return `${port} is not a port`

  // A leading zero means octal (inet_aton).
  const isWrong = (part: string): boolean =>
    part.startsWith('0') ? /[89]/.test(part) : Number(part) > 255

  return /^\d+(\.\d+){3,}$/.test(address) &&
    (address.split('.').length > 4 || address.split('.').some(isWrong))
    ? `${address} is not an IP address`
    : undefined
}
