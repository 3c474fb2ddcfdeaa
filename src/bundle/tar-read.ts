// A streaming tar reader. The numeric offsets and lengths are those of the ustar header fields.

/** One entry of an archive. Read `body` before you request the next entry, which skips the rest. */
export interface TarEntry {
  path: string
  /** '0' file, '5' directory, '1' hard link, '2' symbolic link. */
  type: string
  size: number
  mode: number
  body: AsyncGenerator<Buffer>
}

const blockBytes = 512

/** Reads a stream in chunks of the requested size. */
class ChunkReader {
  #rest = Buffer.alloc(0)
  readonly #chunks: AsyncIterator<Buffer | string>

  constructor(source: AsyncIterable<Buffer | string>) {
    this.#chunks = source[Symbol.asyncIterator]()
  }

  /** Returns at least one and at most `maxBytes` bytes; undefined at the end. */
  async readUpTo(maxBytes: number): Promise<Buffer | undefined> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next()
      if (next.done) return undefined
      this.#rest = Buffer.from(next.value)
    }

    const chunk = this.#rest.subarray(0, maxBytes)
    this.#rest = this.#rest.subarray(chunk.length)
    return chunk
  }

  async readExactly(size: number): Promise<Buffer> {
    const parts: Buffer[] = []
    for (let missing = size; missing > 0; ) {
      const part = await this.readUpTo(missing)
      if (!part) throw new Error('the archive ends too early')
      parts.push(part)
      missing -= part.length
    }

    return parts.length === 1 && parts[0] ? parts[0] : Buffer.concat(parts)
  }
}

const readText = (header: Buffer, offset: number, length: number): string => {
  const field = header.subarray(offset, offset + length)
  const end = field.indexOf(0)
  return field.subarray(0, end < 0 ? length : end).toString('utf8')
}

/** Octal text, or base 256 if the first bit is set (GNU, for sizes from 8 GiB). */
const readNumber = (header: Buffer, offset: number, length: number): number => {
  if (((header[offset] ?? 0) & 0x80) !== 0) {
    return Number(header.readBigUInt64BE(offset + length - 8))
  }
  const digits = readText(header, offset, length).trim()
  if (!/^[0-7]*$/.test(digits)) throw new Error('not a tar archive')
  return digits === '' ? 0 : Number.parseInt(digits, 8)
}

const verifyChecksum = (header: Buffer): void => {
  // The checksum field itself, bytes 148 to 155, counts as spaces.
  const sum = header.reduce(
    (total, byte, offset) => total + (offset >= 148 && offset < 156 ? 32 : byte),
    0,
  )
  if (sum !== readNumber(header, 148, 8)) throw new Error('not a tar archive')
}

/** Records "LENGTH KEY=VALUE\n" of POSIX.1-2001 extended headers. */
const parsePaxRecords = (body: Buffer): Record<string, string> => {
  const records: Record<string, string> = {}
  for (let offset = 0; offset < body.length; ) {
    const space = body.indexOf(32, offset)
    const length = Number(body.subarray(offset, space).toString('latin1'))
    if (space < 0 || !(length > 0)) throw new Error('a damaged extended header')

    const [key = '', ...value] = body
      .subarray(space + 1, offset + length - 1)
      .toString('utf8')
      .split('=')
    records[key] = value.join('=')
    offset += length
  }

  return records
}

/**
 * Reads a tar archive as a stream: ustar, GNU long names and POSIX extended headers. Throws an
 * Error if the data is not an archive or is incomplete.
 */
export async function* readTar(source: AsyncIterable<Buffer | string>): AsyncGenerator<TarEntry> {
  const reader = new ChunkReader(source)
  let extended: Record<string, string> = {}
  for (;;) {
    const header = await reader.readExactly(blockBytes)
    if (header.every((byte) => byte === 0)) return

    verifyChecksum(header)
    const type = readText(header, 156, 1) || '0'
    const size = extended.size === undefined ? readNumber(header, 124, 12) : Number(extended.size)
    const padding = (blockBytes - (size % blockBytes)) % blockBytes

    // Metadata entries: POSIX extended headers (x, g), and GNU long names and link targets (L, K).
    if (type === 'x' || type === 'g' || type === 'L' || type === 'K') {
      if (size > 1 << 20) throw new Error('a damaged extended header')

      const body = await reader.readExactly(size)
      await reader.readExactly(padding)
      if (type === 'x') extended = { ...extended, ...parsePaxRecords(body) }
      if (type === 'L') extended.path = readText(body, 0, size)

      continue
    }

    const isPosix = readText(header, 257, 5) === 'ustar' && readText(header, 257, 8) !== 'ustar  '
    const prefix = isPosix ? readText(header, 345, 155) : ''
    const name = readText(header, 0, 100)
    const path = extended.path ?? (prefix ? `${prefix}/${name}` : name)

    extended = {}
    let remainingBytes = size
    const body = (async function* () {
      while (remainingBytes > 0) {
        const part = await reader.readUpTo(remainingBytes)
        if (!part) throw new Error('the archive ends too early')
        remainingBytes -= part.length
        yield part
      }
    })()

    yield { path, type, size, mode: readNumber(header, 100, 8) & 0o7777, body }

    // Skip whatever the caller did not read.
    while (remainingBytes > 0) {
      const part = await reader.readUpTo(remainingBytes)
      if (!part) throw new Error('the archive ends too early')
      remainingBytes -= part.length
    }

    await reader.readExactly(padding)
  }
}
