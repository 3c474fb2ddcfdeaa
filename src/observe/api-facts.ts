import { describeError } from '../base/describe-error.js'
import { toPlainLine } from '../base/plain-line.js'
import { fallBackTo } from '../base/trace.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ApiServerFacts, Observed } from '../model/observed.js'
import { measureLatencyMs } from './latency.js'

const isStartupCheck = (name: string): boolean => /^(poststarthook\/|informer-sync$)/.test(name)

interface ApiQueryOptions {
  deadlineMs: number
  signal?: AbortSignal
  /** Also request the version of a ready server, or the error of another: one more request each. */
  version?: boolean
  /** Use a new connection, like a new client. */
  fresh?: boolean
}

/** Short, because the check of an etcd that is down only waits for its own timeout. */
const reasonTimeoutMs = 500

/** /readyz withholds the error of a check. The check's own path returns it to administrators. */
const readFailureReason = async (
  client: KubernetesClient,
  failedChecks: readonly string[],
  options: CallOptions,
): Promise<string | undefined> => {
  const name = failedChecks.find(
    (check) => !isStartupCheck(check) && !/^(shutdown$|HTTP )/.test(check),
  )
  if (!name) return undefined

  const path = `/readyz/${encodeURIComponent(name)}`
  const { body } = await client.raw('GET', path, { ...options, deadlineMs: reasonTimeoutMs })
  const [, error] = /^internal server error: (.+)/s.exec(body.toString('utf8')) ?? []
  return error && toPlainLine(error)
}

const observeServer = async (
  machine: string,
  client: KubernetesClient,
  { deadlineMs, signal, version, fresh = false }: ApiQueryOptions,
): Promise<ApiServerFacts> => {
  const options = { deadlineMs, ...(signal ? { signal } : {}) }
  const identity = { machine, endpoint: client.endpoint }

  try {
    const readiness = await client.readyz({ ...options, fresh })
    const serverVersion =
      version && readiness.ready
        ? await client.version(options).catch(fallBackTo(undefined))
        : undefined
    const reason = version
      ? await readFailureReason(client, readiness.failed, options).catch(fallBackTo(undefined))
      : undefined
    const latencyMs = readiness.ready
      ? await measureLatencyMs(client, readiness, { ...options, fresh })
      : readiness.ms

    return {
      ...identity,
      ready: readiness.ready,
      failed: readiness.failed,
      ...(reason ? { reason } : {}),
      latencyMs: Math.round(latencyMs * 10) / 10,
      ...(serverVersion ? { version: serverVersion } : {}),
    }
  } catch (error) {
    if (signal?.aborted) throw signal.reason
    return { ...identity, ready: false, failed: [describeError(error)] }
  }
}

/**
 * Condenses the failed /readyz checks of an API server into a short reason. Omits the startup
 * checks, of which a starting server fails dozens.
 */
export const summarizeReadyzFailures = (failedChecks: readonly string[]): string => {
  const significantChecks = failedChecks.filter((name) => !isStartupCheck(name))
  return significantChecks.join(', ') || (failedChecks.length > 0 ? 'starting' : 'no reason')
}

/** Queries each API server at its own address, in parallel. */
export const observeApiServers = (
  servers: ReadonlyMap<string, KubernetesClient>,
  options: ApiQueryOptions,
): Promise<ApiServerFacts[]> =>
  Promise.all([...servers].map(([machine, client]) => observeServer(machine, client, options)))

/**
 * Queries the endpoint like a new client. An existing connection would hide that the virtual IP is
 * gone.
 */
export const observeEndpoint = async (
  client: KubernetesClient,
  options: ApiQueryOptions,
): Promise<NonNullable<Observed['endpoint']>> => {
  const facts = await observeServer('', client, { ...options, fresh: true })
  return {
    ready: facts.ready,
    ...(facts.ready ? {} : { error: summarizeReadyzFailures(facts.failed) }),
    ...(facts.latencyMs === undefined ? {} : { latencyMs: facts.latencyMs }),
  }
}
