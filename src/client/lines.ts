const newline = 0x0a

/**
 * Splits a stream of bytes into lines without line ends. Also returns an unfinished last line.
 * Throws if a line is longer than `maxBytes`.
 */
export async function* streamLines(
  chunks: AsyncIterable<Buffer>,
  maxBytes = 64 * 1024 * 1024,
): AsyncGenerator<string> {
  let parts: Buffer[] = []
  let bufferedBytes = 0
  for await (const chunk of chunks) {
    let start = 0
    for (let end = chunk.indexOf(newline); end !== -1; end = chunk.indexOf(newline, start)) {
      const tail = chunk.subarray(start, end)
      const line =
        parts.length === 0
          ? tail.toString('utf8')
          : Buffer.concat([...parts, tail]).toString('utf8')

      parts = []
      bufferedBytes = 0
      start = end + 1
      if (line.length > 0) yield line
    }

    if (start < chunk.length) {
      const rest = chunk.subarray(start)
      parts.push(rest)
      bufferedBytes += rest.length
      if (bufferedBytes > maxBytes) throw new Error(`a line is longer than ${maxBytes} bytes`)
    }
  }

  if (bufferedBytes > 0) yield Buffer.concat(parts).toString('utf8')
}
