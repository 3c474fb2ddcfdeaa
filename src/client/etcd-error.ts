// Converts etcd's error responses, and decides whether a failed write may still have been applied.

import { discardError } from '../base/trace.js'
import { ProblemError, problem } from '../model/problem.js'
import type { HttpResponse } from './http-message.js'
import type { Outcome } from './transport.js'

/** Names of the gRPC status codes that etcd uses (grpc.io: status codes). */
const codeNames: Readonly<Record<number, string>> = {
  1: 'CANCELLED',
  2: 'UNKNOWN',
  3: 'INVALID_ARGUMENT',
  4: 'DEADLINE_EXCEEDED',
  5: 'NOT_FOUND',
  6: 'ALREADY_EXISTS',
  7: 'PERMISSION_DENIED',
  8: 'RESOURCE_EXHAUSTED',
  9: 'FAILED_PRECONDITION',
  10: 'ABORTED',
  11: 'OUT_OF_RANGE',
  12: 'UNIMPLEMENTED',
  13: 'INTERNAL',
  14: 'UNAVAILABLE',
  15: 'DATA_LOSS',
  16: 'UNAUTHENTICATED',
}

/**
 * After these codes, a write may or may not be in the raft log. The other codes come from a check
 * before the proposal, or from applying it.
 */
const unknownOutcomeCodes = new Set([1, 2, 4, 10, 13, 14])

/**
 * Errors with the code UNAVAILABLE that are definite: etcd rejected the request before doing
 * anything.
 */
const definiteTexts = ['unhealthy cluster', 'too many requests']

/** Whether a failed write is certainly not in the log (etcd: api/v3rpc/rpctypes/error.go). */
export const classifyWriteOutcome = (code: number, text: string): Outcome => {
  if (definiteTexts.some((definiteText) => text.includes(definiteText))) return 'definite'
  return unknownOutcomeCodes.has(code) ? 'unknown' : 'definite'
}

/**
 * An error response of etcd: etcd-request-refused if etcd certainly did nothing,
 * etcd-outcome-unknown if the call may have taken effect.
 */
export class EtcdError extends ProblemError {
  readonly outcome: Outcome
  readonly codeName: string

  constructor(
    /** gRPC status code. */
    readonly code: number,
    /** etcd's message without the prefix "etcdserver: ". */
    readonly text: string,
    endpoint: string,
    operation: string,
  ) {
    const outcome = classifyWriteOutcome(code, text)
    const codeName = codeNames[code] ?? `CODE_${code}`
    super(
      problem(outcome === 'definite' ? 'etcd-request-refused' : 'etcd-outcome-unknown', {
        endpoint,
        what: operation,
        code: codeName,
        message: text,
      }),
    )

    this.outcome = outcome
    this.codeName = codeName
  }
}

interface GatewayStatus {
  code?: number
  message?: string
  error?: string | GatewayStatus
}

const withoutPrefix = (text: string): string => text.replace(/^(etcdserver|mvcc): /, '')

/**
 * Parses an error of the gateway, from a plain response (`{error, code, message}`) or from a line
 * of a stream (`{error: {...}}`).
 */
export const parseEtcdError = (
  body: string | GatewayStatus,
  status: number,
  endpoint: string,
  operation: string,
): EtcdError => {
  let response: GatewayStatus
  try {
    response = typeof body === 'string' ? (JSON.parse(body) as GatewayStatus) : body
  } catch (error) {
    discardError(error)
    const text = String(body).trim().slice(0, 300) || `HTTP ${status}`

    // Not an etcd response: a wrong port, or the gateway is disabled. etcd did not receive the
    // call.
    return new EtcdError(status === 404 ? 12 : 2, text, endpoint, operation)
  }

  const details = typeof response.error === 'object' ? response.error : response
  const text =
    details.message ?? (typeof details.error === 'string' ? details.error : `HTTP ${status}`)
  return new EtcdError(details.code ?? 2, withoutPrefix(text), endpoint, operation)
}

/** Parses a response of the gateway. Throws EtcdError. */
export const parseEtcdResponse = <T>(
  { status, body }: HttpResponse,
  endpoint: string,
  operation: string,
): T => {
  const text = body.toString('utf8')
  if (status !== 200) throw parseEtcdError(text, status, endpoint, operation)

  try {
    return JSON.parse(text) as T
  } catch (error) {
    discardError(error)
    const message = 'the response is not that of an etcd server'
    throw parseEtcdError({ message }, status, endpoint, operation)
  }
}
