import { discardError } from '../base/trace.js'
import { ProblemError, problem } from '../model/problem.js'
import type { HttpResponse } from './http-message.js'
import type { Status } from './kubernetes-object.js'
import { TransportError } from './transport.js'

/** quorate's own `reason` for a response with status 200 that is no list, or exceeds a limit. */
export const unusableListReason = 'UnusableList'

/**
 * An error response of the API server (api-request-refused). `reason` comes from its Status object:
 * NotFound, Conflict, Forbidden, Expired.
 */
export class ApiError extends ProblemError {
  constructor(
    readonly status: number,
    readonly reason: string,
    readonly text: string,
    endpoint: string,
    operation: string,
  ) {
    super(
      problem('api-request-refused', { endpoint, what: operation, status, reason, message: text }),
    )
  }

  /** The reason alone says little, and a response that a kubelet or a proxy wrote has none. */
  override get summary(): string {
    if (this.reason === unusableListReason) return this.text

    // The text quotes such a response, which can be a part of a pod with its environment.
    if (this.status < 300) return 'the response is not JSON'
    return `status ${this.status}: ${this.text || this.reason}`
  }
}

/**
 * Whether the same request may succeed later: no response, an overloaded or starting server, or one
 * of the given statuses.
 */
export const isTransient = (error: unknown, ...statuses: number[]): boolean =>
  error instanceof TransportError ||
  (error instanceof ApiError && (error.status >= 500 || [429, ...statuses].includes(error.status)))

/** Whether an admission webhook could not be called. The API server has no code for that. */
export const isWebhookFailure = (error: unknown, webhook?: string): boolean =>
  error instanceof ApiError &&
  error.text.includes(webhook ? `failed calling webhook "${webhook}"` : 'failed calling webhook')

/**
 * Omits the middle of a long text: the API server names a field, quotes its whole value, and gives
 * the cause last.
 */
export const truncateMiddle = (text: string, maxLength = 600): string =>
  text.length > maxLength ? `${text.slice(0, maxLength - 200)}…${text.slice(-200)}` : text

/**
 * Parses the Status object of an error. Responses of proxies and of a starting server are plain
 * text.
 */
export const parseApiError = (
  status: number,
  body: string,
  endpoint: string,
  operation: string,
): ApiError => {
  try {
    const statusObject = JSON.parse(body) as Status
    if (statusObject && typeof statusObject === 'object') {
      return new ApiError(
        statusObject.code ?? status,
        statusObject.reason ?? 'Unknown',
        truncateMiddle(statusObject.message ?? ''),
        endpoint,
        operation,
      )
    }
  } catch (error) {
    // Not JSON: used as text below.
    discardError(error)
  }

  return new ApiError(status, 'Unknown', truncateMiddle(body.trim()), endpoint, operation)
}

export const parseJsonResponse = <T>(
  response: HttpResponse,
  endpoint: string,
  operation: string,
): T => {
  const text = response.body.toString('utf8')
  if (response.status < 200 || response.status > 299) {
    throw parseApiError(response.status, text, endpoint, operation)
  }

  try {
    return JSON.parse(text) as T
  } catch (error) {
    discardError(error)
    throw new ApiError(
      response.status,
      'Unknown',
      `not JSON: ${truncateMiddle(text)}`,
      endpoint,
      operation,
    )
  }
}
