import { mkdir, open, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { computeFileDigest } from '../base/file-digest.js'
import { fallBackTo } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { type HttpOptions, withHttpResponse, withRetries } from './http.js'
import type { DownloadResponse } from './request.js'

export interface DownloadOptions extends HttpOptions {
  url: string
  /** Name for messages. */
  name: string
  /** Expected digest: `sha256:HEX` or `sha512:HEX`. */
  digest: string
  to: string
  /** Bytes on disk, and the total. 0 = not known yet. */
  onBytes?: (done: number, total: number) => void
}

const getFileSize = (path: string): Promise<number> =>
  stat(path).then((stats) => stats.size, fallBackTo(0))

/** Digest of a file, with the algorithm of the expected one. */
const computeDigest = async (
  { digest, signal }: DownloadOptions,
  path: string,
): Promise<string> => {
  const algorithm = digest.startsWith('sha512:') ? 'sha512' : 'sha256'
  return `${algorithm}:${await computeFileDigest(path, signal, algorithm)}`
}

/**
 * Downloads a file to `to`, which exists only after its digest was verified. An interrupted
 * download stays in `to`.part, and this run or the next one resumes it. Throws download-failed if
 * the server does not deliver the file, digest-mismatch if the content is different.
 */
export const download = async (options: DownloadOptions): Promise<void> => {
  const partialPath = `${options.to}.part`
  await mkdir(dirname(options.to), { recursive: true })

  // Reuse a complete file: an earlier run may have been killed before it used its download.
  if (
    (await getFileSize(options.to)) > 0 &&
    (await computeDigest(options, options.to)) === options.digest
  ) {
    return
  }

  const isResumed = (await getFileSize(partialPath)) > 0
  let actualDigest = await fetchWithRetries(options, partialPath)
  if (actualDigest !== options.digest && isResumed) {
    // The partial file may belong to another file of the same name, so start again from zero.
    await rm(partialPath, { force: true })
    actualDigest = await fetchWithRetries(options, partialPath)
  }

  if (actualDigest !== options.digest) {
    await rm(partialPath, { force: true })
    throw problemError('digest-mismatch', {
      name: `${options.name} from ${options.url}`,
      found: actualDigest,
      expected: options.digest,
    })
  }

  await rename(partialPath, options.to)
}

const fetchWithRetries = async (options: DownloadOptions, partialPath: string): Promise<string> => {
  let size = await getFileSize(partialPath)
  await withRetries(
    options.url,
    options,
    () => fetchRest(options, partialPath, (bytes) => (size = bytes)),
    () => size,
  )

  return computeDigest(options, partialPath)
}

/** Size of the whole file, from the response to a request for a range or for all of it. */
const getTotalSize = (response: DownloadResponse, offset: number): number => {
  const [, total] = /\/(\d+)$/.exec(response.headers.get('content-range') ?? '') ?? []
  return total ? Number(total) : offset + Number(response.headers.get('content-length') ?? 0)
}

const fetchRest = async (
  options: DownloadOptions,
  partialPath: string,
  onSize: (bytes: number) => void,
): Promise<void> => {
  const existingBytes = await getFileSize(partialPath)
  const headers = {
    ...options.headers,
    ...(existingBytes > 0 ? { range: `bytes=${existingBytes}-` } : {}),
  }
  await withHttpResponse(options.url, { ...options, headers }, async (response, chunks) => {
    if (response.status === 401) {
      throw problemError('download-failed', {
        url: options.url,
        reason: 'the server returned status 401',
      })
    }

    const [, start] = /^bytes (\d+)-/.exec(response.headers.get('content-range') ?? '') ?? []
    const isContinuation = response.status === 206 && Number(start) === existingBytes

    // The server has no bytes after the existing ones. Either the file is complete, or it is
    // another file: the digest decides.
    if (response.status === 416 && existingBytes > 0) return

    const offset = isContinuation ? existingBytes : 0
    const total = getTotalSize(response, offset)
    const file = await open(partialPath, isContinuation ? 'a' : 'w', 0o644)
    let position = offset

    try {
      options.onBytes?.(position, total)
      for await (const chunk of chunks) {
        await file.appendFile(chunk)
        position += chunk.length
        onSize(position)
        options.onBytes?.(position, total)
      }
    } finally {
      await file.close()
    }

    if (total > 0 && position !== total) {
      throw new Error(`the response ended after ${position} of ${total} bytes`)
    }
  })
}
