import { promisify } from 'node:util'
import { deflateRawSync, gzip } from 'node:zlib'
import { fallBackTo } from '../base/trace.js'

const gzipBlock = promisify(gzip)
/** Node's thread pool has four threads. One stays free for file I/O. */
const concurrency = 3
const sampleCount = 4
const sampleBytes = 4096

/**
 * Whether samples of a block shrink to less than 70 %. Encrypted and compressed values, also as
 * base64, are the slowest to compress and save the least.
 */
const isCompressible = (block: Buffer): boolean => {
  if (block.length <= sampleCount * sampleBytes) return true

  const step = Math.floor(block.length / sampleCount)
  const sample = Buffer.concat(
    Array.from({ length: sampleCount }, (_, i) => block.subarray(i * step, i * step + sampleBytes)),
  )

  return deflateRawSync(sample, { level: 1 }).length < 0.7 * sample.length
}

/**
 * Compresses blocks in parallel. Each becomes a member of one gzip file (RFC 1952, section 2.2).
 * Higher levels save little more.
 */
export async function* compress(blocks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const pendingBlocks: Promise<Buffer>[] = []
  for await (const block of blocks) {
    const compressed = gzipBlock(block, {
      level: isCompressible(block) ? 1 : 0,
      chunkSize: block.length + 4096,
    })

    // Avoids an unhandled rejection. The error is thrown when this block is yielded.
    compressed.catch(fallBackTo(undefined))
    pendingBlocks.push(compressed)
    if (pendingBlocks.length === concurrency) yield* pendingBlocks.splice(0, 1)
  }

  yield* pendingBlocks
}
