// HTTP requests for bundle downloads, with stall detection and retries.

import { setTimeout as sleep } from 'node:timers/promises'
import { discardError } from '../base/trace.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type DownloadResponse, request } from './request.js'

export interface RetryOptions {
  /** A connection that delivers no byte for this long is closed. */
  stallMs: number
  /** Give up after this many attempts in a row without progress. */
  attempts: number
  /** Pause before the second attempt. Doubles with each attempt, up to 10 s. */
  pauseMs: number
}

export const defaultDownloadRetries: RetryOptions = { stallMs: 30_000, attempts: 5, pauseMs: 500 }

export interface HttpOptions {
  method?: 'GET' | 'HEAD'
  headers?: Record<string, string>
  signal?: AbortSignal
  retry?: RetryOptions
}

/** A response that a retry will not change. */
class PermanentError extends Error {}

/** Status codes of servers that are overloaded or temporarily broken. */
const transientStatuses = new Set([408, 425, 429, 500, 502, 503, 504])

/**
 * Requests a URL and passes the response to `read`. Each chunk restarts the deadline. Status codes
 * other than 2xx, 401 and 416 are errors.
 */
export const withHttpResponse = async <T>(
  url: string,
  {
    method = 'GET',
    headers = {},
    signal,
    retry: { stallMs } = defaultDownloadRetries,
  }: HttpOptions,
  read: (response: DownloadResponse, chunks: AsyncGenerator<Buffer>) => Promise<T>,
): Promise<T> => {
  const stallController = new AbortController()
  const timer = setTimeout(
    () => stallController.abort(new Error(`no data for ${stallMs / 1000} s`)),
    stallMs,
  )

  try {
    const combinedSignal = signal
      ? AbortSignal.any([signal, stallController.signal])
      : stallController.signal
    // No compression: digests and ranges refer to the bytes on the server.
    const response = await request(url, {
      method,
      headers: { 'accept-encoding': 'identity', ...headers },
      signal: combinedSignal,
    })
    if (!response.ok && response.status !== 401 && response.status !== 416) {
      const text = `the server returned status ${response.status}`
      throw transientStatuses.has(response.status) ? new Error(text) : new PermanentError(text)
    }

    const chunks = async function* (): AsyncGenerator<Buffer> {
      for await (const chunk of response.body) {
        timer.refresh()
        yield chunk
      }
    }

    return await read(response, chunks())
  } catch (error) {
    // An aborted request has a generic error, so report the stall instead.
    throw stallController.signal.aborted && !signal?.aborted ? stallController.signal.reason : error
  } finally {
    clearTimeout(timer)
    stallController.abort()
  }
}

/**
 * Repeats an attempt until it succeeds, the server refuses it, or it fails too often in a row
 * without progress (`getProgress` did not grow). Throws download-failed with the last reason.
 */
export const withRetries = async <T>(
  url: string,
  { retry: { attempts, pauseMs } = defaultDownloadRetries, signal }: HttpOptions,
  attempt: () => Promise<T>,
  getProgress: () => number = () => 0,
): Promise<T> => {
  let bestProgress = getProgress()
  for (let failures = 0; ; ) {
    try {
      return await attempt()
    } catch (error) {
      signal?.throwIfAborted()
      if (error instanceof ProblemError || !(error instanceof Error) || isLocalDiskError(error)) {
        throw error
      }

      failures = getProgress() > bestProgress ? 1 : failures + 1
      bestProgress = Math.max(bestProgress, getProgress())
      if (error instanceof PermanentError || failures >= attempts) {
        throw problemError(
          'download-failed',
          { url, reason: describeRequestError(error) },
          { cause: error },
        )
      }

      discardError(error)
      const backoffMs = Math.min(10_000, pauseMs * 2 ** (failures - 1))
      await sleep(backoffMs, undefined, signal ? { signal } : {})
    }
  }
}

/** An error of this computer's disk. Another server would not help. */
const isLocalDiskError = (error: Error): boolean =>
  ['ENOSPC', 'EDQUOT', 'EACCES', 'EROFS', 'EIO'].includes(
    (error as NodeJS.ErrnoException).code ?? '',
  )

/** The reason of a failed request is in `cause`. */
const describeRequestError = ({ cause, message }: Error): string =>
  (cause instanceof Error && cause.message ? cause.message : message).slice(0, 200)

const maxTextBytes = 4 << 20

/** Returns a small response as text. Throws download-failed. */
export const getText = (
  url: string,
  options: HttpOptions = {},
): Promise<{ text: string; headers: Headers; status: number }> =>
  withRetries(url, options, () =>
    withHttpResponse(url, options, async (response, chunks) => {
      const parts: Buffer[] = []
      let size = 0
      for await (const chunk of chunks) {
        parts.push(chunk)
        size += chunk.length
        if (size > maxTextBytes) throw new PermanentError('the response is too long')
      }

      return {
        text: Buffer.concat(parts).toString('utf8'),
        headers: response.headers,
        status: response.status,
      }
    }),
  )

/** Size of a file, or 0 if the server does not report it. Used only for progress. */
export const fetchContentLength = (url: string, options: HttpOptions = {}): Promise<number> =>
  withHttpResponse(url, { ...options, method: 'HEAD' }, async (response) =>
    response.status === 200 ? Number(response.headers.get('content-length') ?? 0) : 0,
  ).catch((error: unknown) => {
    discardError(error)
    options.signal?.throwIfAborted()
    return 0
  })
