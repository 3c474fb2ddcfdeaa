import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'

/** Digest of a file in hex. */
export const digestOfFile = async (
  path: string,
  signal?: AbortSignal,
  algorithm: 'sha256' | 'sha512' = 'sha256',
): Promise<string> => {
  const hash = createHash(algorithm)
  const { size } = await stat(path)
  if (size < 1 << 18) return hash.update(await readFile(path)).digest('hex')

  for await (const chunk of createReadStream(path, { highWaterMark: 1 << 20 })) {
    signal?.throwIfAborted()
    hash.update(chunk as Buffer)
  }

  return hash.digest('hex')
}
