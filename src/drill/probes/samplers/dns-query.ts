/**
 * A DNS query for the IPv4 address of a name (RFC 1035). Its first two bytes are the id of the
 * query.
 */
export const buildDnsQuery = (name: string): Uint8Array => {
  const labels = name
    .split('.')
    .flatMap((label) => [Buffer.from([label.length]), Buffer.from(label, 'latin1')])

  // Recursion desired, one question.
  const header = Buffer.from([0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0])
  // End of the name, type A, class IN.
  const trailer = Buffer.from([0, 0, 1, 0, 1])

  return Buffer.concat([header, ...labels, trailer])
}

/**
 * Pattern of a successful response from its third byte on: a response, no error, at least one
 * record.
 */
export const dnsSuccessPattern =
  '^[\\x80-\\xff][\\x00\\x10\\x20\\x30\\x40\\x50\\x60\\x70\\x80\\x90\\xa0\\xb0\\xc0\\xd0\\xe0\\xf0]..\\x00[^\\x00]'
