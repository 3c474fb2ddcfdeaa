import { describeError } from '../base/reason.js'
import { fallBackTo } from '../base/trace.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ApiServerFacts, Observed } from '../model/observed.js'

interface Asked {
  deadlineMs: number
  signal?: AbortSignal
  /** Also request the version of ready servers: one more request each. */
  version?: boolean
  /** Use a new connection, like a new client. */
  fresh?: boolean
}

const observeServer = async (
  machine: string,
  client: KubernetesClient,
  { deadlineMs, signal, version, fresh = false }: Asked,
): Promise<ApiServerFacts> => {
  const options = { deadlineMs, ...(signal ? { signal } : {}) }
  const head = { machine, endpoint: client.endpoint }
  try {
    const ready = await client.readyz({ ...options, fresh })
    const release =
      version && ready.ready
        ? await client.version(options).catch(fallBackTo(undefined))
        : undefined

    return {
      ...head,
      ready: ready.ready,
      failed: ready.failed,
      latencyMs: Math.round(ready.ms * 10) / 10,
      ...(release ? { version: release } : {}),
    }
  } catch (error) {
    if (signal?.aborted) throw signal.reason
    return { ...head, ready: false, failed: [describeError(error)] }
  }
}

/**
 * Short reason from the failed checks of an API server. A server that starts fails dozens of checks
 * at first.
 */
export const reasonNotReady = (failed: readonly string[]): string => {
  const others = failed.filter((name) => !/^(poststarthook\/|informer-sync$)/.test(name))
  return others.join(', ') || (failed.length > 0 ? 'starting' : 'no reason')
}

/** Queries each API server at its own address, in parallel. */
export const observeApiServers = (
  servers: ReadonlyMap<string, KubernetesClient>,
  asked: Asked,
): Promise<ApiServerFacts[]> =>
  Promise.all([...servers].map(([machine, client]) => observeServer(machine, client, asked)))

/**
 * Queries the endpoint like a new client. An existing connection would hide that the virtual IP is
 * gone.
 */
export const observeEndpoint = async (
  client: KubernetesClient,
  asked: Asked,
): Promise<NonNullable<Observed['endpoint']>> => {
  const facts = await observeServer('', client, { ...asked, fresh: true })
  return {
    ready: facts.ready,
    ...(facts.ready ? {} : { error: reasonNotReady(facts.failed) }),
    ...(facts.latencyMs === undefined ? {} : { latencyMs: facts.latencyMs }),
  }
}
