import { pipeline } from 'node:stream/promises'
import tar, { type Header } from 'tar-stream'
import { fallBackTo } from '../base/trace.js'

/** One entry of an archive. Read `body` before you request the next entry, which skips the rest. */
export interface TarEntry extends Pick<Header, 'type' | 'size' | 'mode'> {
  path: string
  body: AsyncIterable<Buffer>
}

const blockBytes = 512

/**
 * Reads a tar archive as a stream, to the end of its source. Throws an Error if the data is not an
 * archive or is incomplete.
 */
export async function* readTar(source: AsyncIterable<Buffer>): AsyncGenerator<TarEntry> {
  let sourceBytes = 0
  const countBytes = async function* (): AsyncGenerator<Buffer> {
    for await (const chunk of source) {
      sourceBytes += chunk.length
      yield chunk
    }
  }

  const entries = tar.extract()
  const piping = pipeline(countBytes, entries as unknown as NodeJS.WritableStream)
  // Its error also ends the loop below.
  piping.catch(fallBackTo(undefined))

  // A body that has failed before it is read no longer knows why.
  const readBody = async function* (body: AsyncIterable<unknown>): AsyncGenerator<Buffer> {
    try {
      yield* body as AsyncIterable<Buffer>
    } catch (error) {
      await piping
      throw error
    }
  }

  let contentEnd = 0
  for await (const body of entries) {
    const { name, type, size, mode } = body.header
    contentEnd = body.offset + blockBytes + size

    yield { path: name, type, size, mode, body: readBody(body) }
    body.resume()
  }

  // tar-stream does not require the empty block at the end, so it misses a cut between two entries.
  if (sourceBytes < contentEnd + blockBytes) throw new Error('Unexpected end of data')
}
