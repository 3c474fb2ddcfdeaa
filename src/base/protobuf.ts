const wireTypes = { varint: 0, lengthDelimited: 2 }

/**
 * Decodes a protobuf message with numbers and byte strings only. The keys are field numbers. For a
 * repeated field, returns the last value.
 */
export const decodeProtobufFields = (message: Buffer): Map<number, bigint | Buffer> => {
  const fields = new Map<number, bigint | Buffer>()
  let offset = 0

  const readVarint = (): bigint => {
    let value = 0n
    for (let shift = 0n; offset < message.length; shift += 7n) {
      const byte = message[offset++] ?? 0
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) break
    }

    return value
  }

  while (offset < message.length) {
    const tag = Number(readVarint())
    const fieldNumber = tag >> 3
    const wireType = tag & 7

    if (wireType === wireTypes.varint) {
      fields.set(fieldNumber, readVarint())
    } else if (wireType === wireTypes.lengthDelimited) {
      const length = Number(readVarint())
      fields.set(fieldNumber, message.subarray(offset, offset + length))
      offset += length
    } else {
      break
    }
  }

  return fields
}
