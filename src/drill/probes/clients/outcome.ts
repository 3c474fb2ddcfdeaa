import { discardError } from '../../../base/trace.js'
import type { Outcome } from '../../history/types.js'
import type { ProbeClient } from './clients.js'
import { RequestFailure } from './connect.js'
import type { ProbeRequest } from './http1.js'
import type { ProbeObject } from './objects.js'

/**
 * HTTP statuses after which a write certainly had no effect. After other statuses, it may have
 * taken effect.
 */
const noEffectStatuses = new Set([400, 403, 404, 405, 409, 410, 413, 415, 422, 429])

/**
 * Whether a write counts as a success for availability: the API server processed it, even if it
 * lost a race with another client. A create with status 404 does not count, because it means that
 * the namespace is gone.
 */
export const wasServed = (
  { outcome, status }: RequestResult,
  kind: 'create' | 'update' | 'delete',
): boolean => outcome === 'ok' || status === 409 || (status === 404 && kind !== 'create')

export interface RequestResult {
  outcome: Outcome
  /** The HTTP status, or 0 without a response. */
  status: number
  object?: ProbeObject & { items?: ProbeObject[] }
  /** The failure reason, or '' on success. */
  why: string
  /**
   * The API server reported that the object does not exist. A plain 404 can come from another
   * server.
   */
  absent?: boolean
}

const isNotFoundStatus = (body: string): boolean => {
  try {
    return (JSON.parse(body) as { reason?: string }).reason === 'NotFound'
  } catch (error) {
    discardError(error)
    return false
  }
}

/**
 * Sends one request and classifies its effect. `failed` only if it certainly had none, because a
 * write that is wrongly recorded as failed would make every verdict worthless. Never throws.
 */
export const sendAndClassify = async (
  client: ProbeClient,
  request: ProbeRequest,
  untilMs: number,
): Promise<RequestResult> => {
  try {
    const { status, body } = await client.call(request, untilMs)
    if (status <= 299) {
      return { outcome: 'ok', status, object: JSON.parse(body) as ProbeObject, why: '' }
    }

    const absent = status === 404 && isNotFoundStatus(body)
    return {
      outcome: noEffectStatuses.has(status) ? 'failed' : 'unknown',
      status,
      why: `HTTP ${status}`,
      absent,
    }
  } catch (error) {
    if (error instanceof RequestFailure) {
      return { outcome: error.hadNoEffect ? 'failed' : 'unknown', status: 0, why: error.why }
    }
    return { outcome: 'unknown', status: 0, why: `answer ${(error as Error).message}` }
  }
}
