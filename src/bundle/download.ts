import { mkdir, open, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { digestOfFile } from '../base/file-digest.js'
import { fallBackTo } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { type HttpOptions, withAnswer, withRetries } from './http.js'
import type { Response } from './request.js'

export interface Download extends HttpOptions {
  url: string
  /** Name for messages. */
  name: string
  /** Expected digest: `sha256:HEX` or `sha512:HEX`. */
  digest: string
  to: string
  /** Bytes on disk, and the total. 0 = not known yet. */
  onBytes?: (done: number, total: number) => void
}

const sizeOf = (path: string): Promise<number> => stat(path).then((s) => s.size, fallBackTo(0))

/** Digest of a file, with the algorithm of the expected one. */
const digestLike = async ({ digest, signal }: Download, path: string): Promise<string> => {
  const algorithm = digest.startsWith('sha512:') ? 'sha512' : 'sha256'
  return `${algorithm}:${await digestOfFile(path, signal, algorithm)}`
}

/**
 * Downloads a file to `to`, which exists only after its digest was verified. An interrupted
 * download stays in `to`.part, and this run or the next one resumes it. Throws download-failed if
 * the server does not deliver the file, digest-mismatch if the content is different.
 */
export const download = async (what: Download): Promise<void> => {
  const part = `${what.to}.part`
  await mkdir(dirname(what.to), { recursive: true })

  // A run was killed after the download, before it used the file.
  if ((await sizeOf(what.to)) > 0 && (await digestLike(what, what.to)) === what.digest) return

  const resumed = (await sizeOf(part)) > 0
  let found = await fetchAll(what, part)
  if (found !== what.digest && resumed) {
    // The partial file may belong to another file of the same name.
    await rm(part, { force: true })
    found = await fetchAll(what, part)
  }

  if (found !== what.digest) {
    await rm(part, { force: true })
    throw problemError('digest-mismatch', {
      name: `${what.name} from ${what.url}`,
      found,
      expected: what.digest,
    })
  }

  await rename(part, what.to)
}

const fetchAll = async (what: Download, part: string): Promise<string> => {
  let size = await sizeOf(part)
  await withRetries(
    what.url,
    what,
    () => fetchRest(what, part, (bytes) => (size = bytes)),
    () => size,
  )

  return digestLike(what, part)
}

/** Size of the whole file, from the response to a request for a range or for all of it. */
const totalOf = (response: Response, from: number): number => {
  const [, all] = /\/(\d+)$/.exec(response.headers.get('content-range') ?? '') ?? []
  return all ? Number(all) : from + Number(response.headers.get('content-length') ?? 0)
}

const fetchRest = async (
  what: Download,
  part: string,
  onSize: (bytes: number) => void,
): Promise<void> => {
  const have = await sizeOf(part)
  const headers = { ...what.headers, ...(have > 0 ? { range: `bytes=${have}-` } : {}) }
  await withAnswer(what.url, { ...what, headers }, async (response, chunks) => {
    if (response.status === 401) {
      throw problemError('download-failed', {
        url: what.url,
        reason: 'the server returned status 401',
      })
    }

    const [, start] = /^bytes (\d+)-/.exec(response.headers.get('content-range') ?? '') ?? []
    const goesOn = response.status === 206 && Number(start) === have

    // The server has no bytes after the existing ones. Either the file is complete, or it is
    // another file: the digest decides.
    if (response.status === 416 && have > 0) return

    const from = goesOn ? have : 0
    const total = totalOf(response, from)
    const file = await open(part, goesOn ? 'a' : 'w', 0o644)
    let at = from

    try {
      what.onBytes?.(at, total)
      for await (const chunk of chunks) {
        await file.appendFile(chunk)
        at += chunk.length
        onSize(at)
        what.onBytes?.(at, total)
      }
    } finally {
      await file.close()
    }

    if (total > 0 && at !== total) throw new Error(`the answer ended after ${at} of ${total} bytes`)
  })
}
