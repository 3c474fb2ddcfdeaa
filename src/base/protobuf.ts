/**
 * Decodes a protobuf message with numbers and byte strings only. The keys are field numbers. Of a
 * repeated field, returns the last value.
 */
export const fieldsOf = (message: Buffer): Map<number, bigint | Buffer> => {
  const fields = new Map<number, bigint | Buffer>()
  let at = 0

  const varint = (): bigint => {
    let value = 0n
    for (let shift = 0n; at < message.length; shift += 7n) {
      const byte = message[at++] ?? 0
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) break
    }

    return value
  }

  while (at < message.length) {
    const key = Number(varint())
    if ((key & 7) === 0) {
      fields.set(key >> 3, varint())
    } else if ((key & 7) === 2) {
      const length = Number(varint())
      fields.set(key >> 3, message.subarray(at, at + length))
      at += length
    } else {
      break
    }
  }

  return fields
}
