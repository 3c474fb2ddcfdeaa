import { setTimeout as sleep } from 'node:timers/promises'
import { discardError } from '../base/trace.js'
import { ProblemError, problemError } from '../model/problem.js'
import { type Response, request } from './request.js'

export interface RetryOptions {
  /** A connection that delivers no byte for this long is closed. */
  stallMs: number
  /** Give up after this many attempts in a row without progress. */
  attempts: number
  /** Pause before the second attempt. Doubles with each attempt, up to 10 s. */
  pauseMs: number
}

export const patience: RetryOptions = { stallMs: 30_000, attempts: 5, pauseMs: 500 }

export interface HttpOptions {
  method?: 'GET' | 'HEAD'
  headers?: Record<string, string>
  signal?: AbortSignal
  patience?: RetryOptions
}

/** A response that a retry will not change. */
class Refused extends Error {}

/** Status codes of servers that are overloaded or temporarily broken. */
const passing = new Set([408, 425, 429, 500, 502, 503, 504])

/**
 * Requests a URL and passes the response to `read`. Each chunk restarts the deadline. Status codes
 * other than 2xx, 401 and 416 are errors.
 */
export const withAnswer = async <T>(
  url: string,
  { method = 'GET', headers = {}, signal, patience: { stallMs } = patience }: HttpOptions,
  read: (response: Response, chunks: AsyncGenerator<Buffer>) => Promise<T>,
): Promise<T> => {
  const stalled = new AbortController()
  const timer = setTimeout(
    () => stalled.abort(new Error(`no data for ${stallMs / 1000} s`)),
    stallMs,
  )

  try {
    const both = signal ? AbortSignal.any([signal, stalled.signal]) : stalled.signal
    // No compression: digests and ranges refer to the bytes on the server.
    const response = await request(url, {
      method,
      headers: { 'accept-encoding': 'identity', ...headers },
      signal: both,
    })
    if (!response.ok && response.status !== 401 && response.status !== 416) {
      const text = `the server returned status ${response.status}`
      throw passing.has(response.status) ? new Error(text) : new Refused(text)
    }

    const chunks = async function* (): AsyncGenerator<Buffer> {
      for await (const chunk of response.body) {
        timer.refresh()
        yield chunk
      }
    }

    return await read(response, chunks())
  } catch (error) {
    // The error of a request after an abort has no more information.
    throw stalled.signal.aborted && !signal?.aborted ? stalled.signal.reason : error
  } finally {
    clearTimeout(timer)
    stalled.abort()
  }
}

/**
 * Repeats an attempt until it succeeds, the server refuses it, or it fails too often in a row
 * without progress (`headway` did not grow). Throws download-failed with the last reason.
 */
export const withRetries = async <T>(
  url: string,
  { patience: { attempts, pauseMs } = patience, signal }: HttpOptions,
  attempt: () => Promise<T>,
  headway: () => number = () => 0,
): Promise<T> => {
  let best = headway()
  for (let failed = 0; ; ) {
    try {
      return await attempt()
    } catch (error) {
      signal?.throwIfAborted()
      if (error instanceof ProblemError || !(error instanceof Error) || isLocal(error)) throw error

      failed = headway() > best ? 1 : failed + 1
      best = Math.max(best, headway())
      if (error instanceof Refused || failed >= attempts) {
        throw problemError(
          'download-failed',
          { url, reason: describeError(error) },
          { cause: error },
        )
      }

      discardError(error)
      await sleep(
        Math.min(10_000, pauseMs * 2 ** (failed - 1)),
        undefined,
        signal ? { signal } : {},
      )
    }
  }
}

/** An error of this computer's disk. Another server would not help. */
const isLocal = (error: Error): boolean =>
  ['ENOSPC', 'EDQUOT', 'EACCES', 'EROFS', 'EIO'].includes(
    (error as NodeJS.ErrnoException).code ?? '',
  )

/**
 * The reason of a failed request is in `cause`. If a server has several addresses, it contains one
 * for each.
 */
const describeError = (error: Error): string => {
  const cause =
    error.cause instanceof AggregateError ? (error.cause.errors[0] as unknown) : error.cause
  return (cause instanceof Error && cause.message ? cause.message : error.message).slice(0, 200)
}

const textLimit = 4 << 20

/** Returns a small response as text. Throws download-failed. */
export const getText = (
  url: string,
  options: HttpOptions = {},
): Promise<{ text: string; headers: Headers; status: number }> =>
  withRetries(url, options, () =>
    withAnswer(url, options, async (response, chunks) => {
      const parts: Buffer[] = []
      let size = 0
      for await (const chunk of chunks) {
        parts.push(chunk)
        size += chunk.length
        if (size > textLimit) throw new Refused('the answer is too long')
      }

      return {
        text: Buffer.concat(parts).toString('utf8'),
        headers: response.headers,
        status: response.status,
      }
    }),
  )

/** Size of a file, or 0 if the server does not report it. Used only for progress. */
export const sizeAt = (url: string, options: HttpOptions = {}): Promise<number> =>
  withAnswer(url, { ...options, method: 'HEAD' }, async (response) =>
    response.status === 200 ? Number(response.headers.get('content-length') ?? 0) : 0,
  ).catch((error: unknown) => {
    discardError(error)
    options.signal?.throwIfAborted()
    return 0
  })
