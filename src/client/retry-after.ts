import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpClient } from './http.js'
import type { HttpRequest, HttpResponse } from './http-message.js'

/** Without the header, as client-go does. */
const defaultPauseMs = 1000
const minPauseMs = 100

const getPauseMs = ({ headers }: HttpResponse): number => {
  const seconds = headers['retry-after'] ?? ''
  return /^\d+$/.test(seconds) ? Math.max(minPauseMs, Number(seconds) * 1000) : defaultPauseMs
}

/**
 * Sends a read again after the pause that a busy API server asks for. Returns its status 429 if the
 * deadline would pass in the pause.
 */
export const readWhenAdmitted = async (
  http: HttpClient,
  request: HttpRequest,
): Promise<HttpResponse> => {
  const { signal, deadlineMs = http.deadlineMs } = request
  const endMs = performance.now() + deadlineMs
  let response = await http.request(request)

  while (response.status === 429) {
    const pauseMs = getPauseMs(response)
    const remainingMs = Math.round(endMs - performance.now() - pauseMs)
    if (remainingMs < minPauseMs) break

    await sleep(pauseMs, undefined, signal ? { signal } : {})
    response = await http.request({ ...request, deadlineMs: remainingMs })
  }

  return response
}
