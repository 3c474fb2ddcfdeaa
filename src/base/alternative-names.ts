import { shortIpv6 } from './ipv6.js'

/** The alternative names of a certificate, which Node formats as `DNS:a, IP Address:1.2.3.4`. */
export const alternativeNames = (text = ''): string[] =>
  text
    .split(', ')
    .flatMap((entry) => (entry === '' ? [] : [shortIpv6(entry.replace(/^(DNS|IP Address):/, ''))]))
