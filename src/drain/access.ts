import type { Clock } from '../base/clock.js'
import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { isTransient } from '../client/kubernetes-error.js'
import { problemError } from '../model/problem.js'

/** The API calls that draining a node needs. */
export type NodeClient = Pick<
  KubernetesClient,
  'get' | 'find' | 'list' | 'patch' | 'delete' | 'pathOf' | 'raw' | 'endpoint'
>

/** Access to the API. The context of a step implements it. */
export interface ApiAccess<Client extends NodeClient = NodeClient> {
  /**
   * Returns a client for the first API server that is ready. Undefined if there is none within the
   * deadline.
   */
  api(deadlineMs: number): Promise<Client | undefined>
  /** Selects an API server again, because the current one does not respond. */
  forgetApi(): void
  signal?: AbortSignal
  /** For tests, so that they do not wait. */
  clock?: Clock
}

const timeoutMs = 30_000

const timedOut = (last: unknown): never => {
  throw last ?? problemError('api-server-timed-out', { seconds: timeoutMs / 1000 })
}

/**
 * Sends a request that can be repeated, and retries for 30 s if the API server fails meanwhile.
 * Then `late` returns the result or throws; by default it throws the last error, or
 * api-server-timed-out.
 */
export const queryApiServer = async <T, Client extends NodeClient>(
  access: ApiAccess<Client>,
  query: (client: Client) => Promise<T>,
  late: (last: unknown) => T = timedOut,
): Promise<T> => {
  const attempt = async (): Promise<{ answer: T } | undefined> => {
    const client = await access.api(2000)
    return client && { answer: await query(client) }
  }

  const passing = (error: unknown): boolean => {
    access.forgetApi()
    return isTransient(error, 409)
  }

  const patience = {
    everyMs: 300,
    withinMs: timeoutMs,
    signal: access.signal,
    clock: access.clock,
    passing,
  }

  return (await until(patience, attempt, (last) => ({ answer: late(last) }))).answer
}
