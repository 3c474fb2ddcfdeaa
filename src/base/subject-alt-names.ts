import { normalizeIpv6 } from './ipv6.js'

/** Parses a certificate's SANs, which Node.js formats as `DNS:a, IP Address:1.2.3.4`. */
export const parseSubjectAltNames = (text = ''): string[] =>
  text
    .split(', ')
    .filter((entry) => entry !== '')
    .map((entry) => normalizeIpv6(entry.replace(/^(DNS|IP Address):/, '')))
