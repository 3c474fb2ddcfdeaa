import { monotonicMs } from '../base/clock.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import type { EtcdClient } from '../client/etcd.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { FinalState } from './history/types.js'
import { buildListPath, type ProbeObject } from './probes/clients/objects.js'

/** An API server or etcd member from which the drill reads back its test data after a fault. */
export interface FinalStateSource {
  name: string
  read(): Promise<FinalState>
}

const everyMs = 300

/**
 * Reads everything under a prefix from an API server. A list request without a resourceVersion is a
 * quorum read, so the result is up to date.
 */
export const createApiServerSource = (
  machine: string,
  client: KubernetesClient,
  namespace: string,
  prefix: string,
): FinalStateSource => ({
  name: `apiserver ${machine}`,
  read: async () => {
    const list = await client.list<ProbeObject>(
      buildListPath(namespace, prefix.replace(/-$/, '')),
      {
        deadlineMs: 5000,
      },
    )
    const items: FinalState['items'] = {}

    for (const { metadata, data } of list.items) {
      const name = metadata?.name
      if (!name?.startsWith(prefix)) continue

      items[name] = {
        revision: Number(metadata?.resourceVersion ?? 0),
        ...(data?.v === undefined ? {} : { value: data.v }),
      }
    }

    return {
      source: `apiserver ${machine}`,
      revision: Number(list.metadata?.resourceVersion ?? 0),
      items,
    }
  },
})

/**
 * Reads the same data from the store of one member, without a quorum. The values have Kubernetes'
 * own encoding, so only keys and revisions are compared. `registry` is the key prefix of the
 * cluster, `/registry` by default.
 */
export const createEtcdMemberSource = (
  machine: string,
  client: EtcdClient,
  registry: string,
  namespace: string,
  prefix: string,
): FinalStateSource => ({
  name: `etcd ${machine}`,
  read: async () => {
    const directory = `${registry}/configmaps/${namespace}/`
    const { kvs, revision } = await client.range(`${directory}${prefix}`, {
      prefix: true,
      keysOnly: true,
      serializable: true,
      deadlineMs: 5000,
    })

    const items: FinalState['items'] = {}
    for (const { key, modRevision } of kvs) {
      items[key.slice(directory.length)] = { revision: modRevision }
    }
    return { source: `etcd ${machine}`, revision, items }
  },
})

/**
 * Reads the final data from every source. Each source is polled until it has reached the revision
 * `atLeast`, because a member that just recovered may still be catching up. At the deadline, the
 * last response counts. Sources that never responded are listed in `missing`.
 */
export const readFinalStates = async (
  sources: readonly FinalStateSource[],
  {
    untilMs,
    atLeast: minRevision,
    signal,
  }: { untilMs: number; atLeast: number; signal: AbortSignal },
): Promise<{ finals: FinalState[]; missing: string[] }> => {
  const readWhenCaughtUp = async (source: FinalStateSource): Promise<FinalState | undefined> => {
    let lastState: FinalState | undefined

    const poll = async (): Promise<FinalState | undefined> => {
      lastState = (await source.read().catch(fallBackTo(undefined))) ?? lastState
      return lastState && lastState.revision >= minRevision ? lastState : undefined
    }

    try {
      return await until(
        {
          waitsFor: `the stored data to reach revision ${minRevision}`,
          everyMs,
          withinMs: untilMs - monotonicMs(),
          signal,
        },
        poll,
        () => lastState,
      )
    } catch (error) {
      discardError(error)
      return lastState
    }
  }

  const responses = await Promise.all(sources.map(readWhenCaughtUp))
  return {
    finals: responses.filter((response) => response !== undefined),
    missing: sources.filter((_, i) => responses[i] === undefined).map((source) => source.name),
  }
}
