import { promisify } from 'node:util'
import { deflateRawSync, gzip } from 'node:zlib'
import { fallBackTo } from '../base/trace.js'

const gzipBlock = promisify(gzip)
/** Node has four threads for such work. One remains for the files. */
const atOnce = 3
const samples = 4
const sampleBytes = 4096

/**
 * Whether parts of a block shrink to less than 70 %. Encrypted and compressed values, also as
 * base64, are the slowest to compress and save the least.
 */
const isWorthwhile = (block: Buffer): boolean => {
  if (block.length <= samples * sampleBytes) return true

  const step = Math.floor(block.length / samples)
  const sample = Buffer.concat(
    Array.from({ length: samples }, (_, i) => block.subarray(i * step, i * step + sampleBytes)),
  )

  return deflateRawSync(sample, { level: 1 }).length < 0.7 * sample.length
}

/**
 * Compresses blocks in parallel. Each becomes a member of one gzip file (RFC 1952, section 2.2).
 * Higher levels save little more.
 */
export async function* compress(blocks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const running: Promise<Buffer>[] = []
  for await (const block of blocks) {
    const compressed = gzipBlock(block, {
      level: isWorthwhile(block) ? 1 : 0,
      chunkSize: block.length + 4096,
    })

    // The error is thrown when it is the turn of this block.
    compressed.catch(fallBackTo(undefined))
    running.push(compressed)
    if (running.length === atOnce) yield* running.splice(0, 1)
  }

  yield* running
}
