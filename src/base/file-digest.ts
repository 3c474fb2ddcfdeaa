import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'

const smallFileBytes = 256 * 1024
const chunkBytes = 1024 * 1024

/** Returns the hex digest of a file. Large files are streamed. */
export const computeFileDigest = async (
  path: string,
  signal?: AbortSignal,
  algorithm: 'sha256' | 'sha512' = 'sha256',
): Promise<string> => {
  const hash = createHash(algorithm)
  const { size } = await stat(path)
  if (size < smallFileBytes) return hash.update(await readFile(path)).digest('hex')

  for await (const chunk of createReadStream(path, { highWaterMark: chunkBytes })) {
    signal?.throwIfAborted()
    hash.update(chunk as Buffer)
  }

  return hash.digest('hex')
}
