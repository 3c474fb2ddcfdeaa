/** Constants of OpenSSH's multiplexing protocol (PROTOCOL.mux and mux.c), version 4. */
export const mux = {
  hello: 0x00000001,
  proxyRequest: 0x1000000f,
  proxyReply: 0x8000000f,
  version: 4,
} as const

/** Constants of the SSH connection protocol (RFC 4254, section 9). */
export const ssh = {
  open: 90,
  openConfirmation: 91,
  openFailure: 92,
  windowAdjust: 93,
  data: 94,
  extendedData: 95,
  eof: 96,
  close: 97,
  request: 98,
  success: 99,
  failure: 100,
} as const

/** No valid message of this protocol is longer. */
const maxMessageBytes = 256 * 1024

export const encodeUint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

export const encodeSshString = (value: string | Buffer): Buffer => {
  const bytes = Buffer.from(value)
  return Buffer.concat([encodeUint32(bytes.length), bytes])
}

/** Reads the fields of one message in order. Throws RangeError after its end. */
export class SshMessageReader {
  #offset = 0

  constructor(private readonly bytes: Buffer) {}

  byte(): number {
    return this.bytes.readUInt8(this.#offset++)
  }

  uint32(): number {
    this.#offset += 4
    return this.bytes.readUInt32BE(this.#offset - 4)
  }

  string(): Buffer {
    const length = this.uint32()
    if (this.#offset + length > this.bytes.length) {
      throw new RangeError('a string longer than its message')
    }

    this.#offset += length
    return this.bytes.subarray(this.#offset - length, this.#offset)
  }
}

/**
 * Splits received bytes into complete messages and the rest. Throws RangeError if a message is too
 * long.
 */
export const splitMessages = (received: Buffer): { messages: SshMessageReader[]; rest: Buffer } => {
  const messages: SshMessageReader[] = []
  let rest = received
  while (rest.length >= 4) {
    const length = rest.readUInt32BE(0)
    if (length > maxMessageBytes) throw new RangeError(`a message of ${length} bytes`)
    if (rest.length < 4 + length) break

    messages.push(new SshMessageReader(rest.subarray(4, 4 + length)))
    rest = rest.subarray(4 + length)
  }

  return { messages, rest }
}
