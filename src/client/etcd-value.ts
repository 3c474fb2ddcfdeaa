// Converts numbers and bytes for etcd's JSON gateway: 64-bit integers are decimal strings, bytes
// are base64, and zero values are omitted.

/** An id in the format of etcdctl: hex without leading zeros. */
export const toHexId = (id: string | undefined): string => BigInt(id ?? '0').toString(16)

/** Converts a hex id to the decimal format of the gateway. */
export const toDecimalId = (hex: string): string => BigInt(`0x${hex}`).toString()

/**
 * Revisions, sizes and indexes stay far below 2^53, even after a restore that increases the
 * revision by 1,000,000,000.
 */
export const parseInt64 = (text: string | number | undefined): number => Number(text ?? 0)

export const encodeBytes = (value: string | Uint8Array): string =>
  Buffer.from(value as string).toString('base64')

export const decodeBytes = (base64: string | undefined): Buffer =>
  Buffer.from(base64 ?? '', 'base64')

/**
 * End of the range of all keys with this prefix: the prefix with its last byte below 0xff
 * incremented.
 */
export const getPrefixRangeEnd = (prefix: string | Uint8Array): Buffer => {
  const end = Buffer.from(prefix as string)
  for (let i = end.length - 1; i >= 0; i--) {
    const byte = end[i] ?? 0xff
    if (byte < 0xff) {
      end[i] = byte + 1
      return end.subarray(0, i + 1)
    }
  }

  // No key is greater than a prefix of 0xff bytes. "\0" means no upper end.
  return Buffer.from([0])
}
