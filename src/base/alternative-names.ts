import { shortIpv6 } from './ipv6.js'

/** Parses a certificate's SANs, which Node.js formats as `DNS:a, IP Address:1.2.3.4`. */
export const alternativeNames = (text = ''): string[] =>
  text
    .split(', ')
    .filter((entry) => entry !== '')
    .map((entry) => shortIpv6(entry.replace(/^(DNS|IP Address):/, '')))
