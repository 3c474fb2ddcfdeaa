import type { Service } from '../../client/kubernetes-network.js'
import type { Cluster } from '../../model/cluster.js'
import type { PodFacts } from '../../model/observed.js'
import type { ApiServerPool } from '../../observe/api-server-pool.js'
import { toPodFacts } from '../../observe/objects.js'
import type { FeaturePart } from '../../observe/parts.js'
import { type HostedComponent, hostedNamespace } from './render/names.js'

/** The hosted control plane, as its host cluster reports it. */
export interface HostedFacts {
  pods: PodFacts[]
  /** Names of its PodDisruptionBudgets. */
  budgets: string[]
  /** Addresses of its Service of type LoadBalancer. */
  addresses: string[]
}

declare module '../../observe/live.js' {
  interface Live {
    hosted?: HostedFacts
  }
}

/** Pods of one component. */
export const listComponentPods = (facts: HostedFacts, component: HostedComponent): PodFacts[] =>
  facts.pods.filter((pod) => pod.labels['app.kubernetes.io/name'] === component)

/** Reads the pods, PodDisruptionBudgets and Services of a control plane from its host cluster. */
export const observeHosted = async (
  cluster: Cluster,
  host: ApiServerPool,
  options: { deadlineMs: number; signal?: AbortSignal },
): Promise<HostedFacts> => {
  const namespace = hostedNamespace(cluster.name)
  return host.request(async (client, signal) => {
    const requestOptions = { deadlineMs: options.deadlineMs, signal }
    const [pods, budgets, services] = await Promise.all([
      client.list(`/api/v1/namespaces/${namespace}/pods`, requestOptions),
      client.list(`/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets`, requestOptions),
      client.list<Service>(`/api/v1/namespaces/${namespace}/services`, requestOptions),
    ])

    return {
      pods: pods.items.map(toPodFacts),
      budgets: budgets.items.map((item) => item.metadata.name),
      addresses: services.items.flatMap((item) =>
        (item.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => (ip ? [ip] : [])),
      ),
    }
  }, options.signal)
}

export const hostedParts = {
  hosted: {
    collect: async (ctx) => {
      if (!ctx.connections.host) {
        throw new Error('there are no keys of the host cluster on this computer')
      }
      return { hosted: await observeHosted(ctx.cluster, ctx.connections.host, ctx) }
    },
    spacing: 1,
    watchEveryMs: 15_000,
  },
} satisfies Record<string, FeaturePart>
