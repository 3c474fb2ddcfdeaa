import type { Readable } from 'node:stream'
import { StringDecoder } from 'node:string_decoder'

/** Maximum stored output of each stream. Further output is dropped, and the command continues. */
const outputLimit = 32 * 1024 * 1024

/** Collects bytes up to the limit and drops the rest, so that the command does not block. */
export class OutputBuffer {
  readonly #chunks: Buffer[] = []
  #remainingBytes = outputLimit

  push(chunk: Buffer): void {
    if (this.#remainingBytes > 0) this.#chunks.push(chunk.subarray(0, this.#remainingBytes))
    this.#remainingBytes -= chunk.length
  }

  text(): string {
    return Buffer.concat(this.#chunks).toString('utf8')
  }
}

/** Returns a function that gives the last characters which these streams have had so far. */
export const keepTail = (streams: readonly Readable[], maxLength = 2000): (() => string) => {
  let tail = ''
  for (const stream of streams) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      tail = (tail + text).slice(-maxLength)
    })
  }

  return () => tail
}

/** Splits chunks of bytes into lines of text. */
export class LineSplitter {
  readonly #decoder = new StringDecoder('utf8')
  #partialLine = ''

  constructor(private readonly onLine: (line: string) => void) {}

  push(chunk: Buffer): void {
    const lines = (this.#partialLine + this.#decoder.write(chunk)).split('\n')
    this.#partialLine = lines.pop() ?? ''
    for (const line of lines) this.onLine(line)
  }

  /** Emits the last line if it has no trailing newline. */
  end(): void {
    const lastLine = this.#partialLine + this.#decoder.end()
    this.#partialLine = ''
    if (lastLine) this.onLine(lastLine)
  }
}
