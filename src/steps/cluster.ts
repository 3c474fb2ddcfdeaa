import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { isTransient } from '../client/kubernetes-error.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { manifestObjects } from '../config/manifest.js'
import { queryApiServer } from '../drain/access.js'
import { makeMemberlistKey } from '../features/addons/steps/memberlist-key.js'
import { poolLosses } from '../features/addons/steps/pool-losses.js'
import { hasKubeProxy } from '../model/node.js'
import type { Loss } from '../model/plan.js'
import { ProblemError, problemError } from '../model/problem.js'
import { clusterObjects } from '../render/addons.js'
import { corednsObjects } from '../render/coredns.js'
import { caAnnotation } from '../render/files-annotation.js'
import { queryApi, requireApi } from './ask-api.js'
import type { StepContext } from './context.js'
import { findPreemptionLosses } from './coredns/preemption.js'
import {
  declareReviewed,
  type ObjectReview,
  type ObjectSet,
  reviewObjects,
  seenOf,
} from './edits/managed-objects.js'
import { waitForKubeProxy } from './kube-proxy-first.js'
import type { StepWork } from './step.js'

/** Objects in the manifest of the user's network plugin. */
const pluginSet = ({ cluster: { network } }: StepContext): ObjectSet => ({
  record: { namespace: 'kube-system', name: 'quorate-written-plugin' },
  objects: network.plugin.kind === 'manifest' ? manifestObjects(network.plugin.text) : [],
  fieldOf: () => 'spec.network.plugin.manifest',
})

/**
 * Applies the manifest of the user's network plugin, and restores what was deleted. Without a
 * network plugin, nodes do not become Ready.
 */
export const declarePlugin: StepWork = {
  observe: (ctx) =>
    queryApi(ctx, async (client) =>
      seenOf(client, await reviewObjects(ctx, client, pluginSet(ctx))),
    ),
  run: async (ctx) => {
    const set = pluginSet(ctx)
    const reviews = await queryApiServer(ctx, (client) => reviewObjects(ctx, client, set))
    await declareReviewed(ctx, await requireApi(ctx), set.record, reviews)
  },
}

/**
 * All objects. If the certificate of the CA was issued again, pods that use the API are replaced
 * one after another, because some read it only at start.
 */
const objectsOf = ({ cluster, issuedAgain = [] }: StepContext): KubernetesObject[] =>
  clusterObjects(cluster).map((object) =>
    issuedAgain.length > 0 ? withCa(object, issuedAgain) : object,
  )

export const withCa = (
  object: KubernetesObject,
  certificates: readonly string[],
): KubernetesObject => {
  const spec = object.spec as
    | { template?: { metadata: { annotations?: object }; spec: { serviceAccountName?: string } } }
    | undefined
  if (!spec?.template?.spec.serviceAccountName) return object

  const { metadata } = spec.template
  const annotations = { ...metadata.annotations, ...caAnnotation(certificates) }
  return {
    ...object,
    spec: { ...spec, template: { ...spec.template, metadata: { ...metadata, annotations } } },
  }
}

/**
 * controller-manager gives the CA to each namespace. A pod that starts earlier would know only the
 * previous certificate.
 */
const waitForCa = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  ctx: StepContext,
): Promise<void> => {
  const { issuedAgain = [], signal } = ctx
  const namespaces =
    issuedAgain.length > 0
      ? new Set(objects.flatMap(({ metadata }) => metadata.namespace ?? []))
      : []

  for (const namespace of namespaces) {
    await until(
      { everyMs: 500, withinMs: 120_000, signal, passing: isTransient },
      async () => {
        const found = await client.find<{ data?: Record<string, string> }>(
          `/api/v1/namespaces/${namespace}/configmaps/kube-root-ca.crt`,
        )

        // A new namespace gets it at once.
        return (
          !found || issuedAgain.every((one) => found.data?.['ca.crt']?.includes(one)) || undefined
        )
      },
      () => {
        throw problemError('unexpected-step-error', {
          reason: `the namespace ${namespace} has not got the new certificate authority`,
        })
      },
    )
  }
}

const fields: Readonly<Record<string, string>> = {
  'Deployment kube-system/coredns spec.replicas': 'spec.dns.replicas',
  'ConfigMap kube-system/coredns data.Corefile': 'spec.dns.stubDomains or spec.dns.upstreams',
  'ConfigMap kube-system/kube-proxy data.config.conf': 'spec.kubeProxy.config',
  'IPAddressPool metallb-system/quorate spec.addresses': 'spec.loadBalancer.addressPool',
}

/** All objects that quorate itself declares in the cluster. */
export const clusterSet = (ctx: StepContext): ObjectSet => ({
  record: { namespace: 'kube-system', name: 'quorate-written' },
  objects: objectsOf(ctx),
  // The Corefile of earlier versions depended only on the DNS domain, which cannot change.
  assumed: [
    ...(ctx.adopted?.objects ?? []),
    ...corednsObjects({ ...ctx.cluster, dns: { replicas: ctx.cluster.dns.replicas } }).filter(
      ({ kind }) => kind === 'ConfigMap',
    ),
  ],
  fieldOf: (name, path) =>
    fields[`${name} ${path}`] ??
    (name === 'Deployment kube-system/coredns' && path.includes('.resources.')
      ? 'spec.dns.resources'
      : undefined),
})

/**
 * Declares objects of `clusterSet`. The pods of Deployments are replaced after those of kube-proxy.
 */
export const declareClusterObjects = async (
  ctx: StepContext,
  reviews: readonly ObjectReview[],
): Promise<void> =>
  declareReviewed(ctx, await requireApi(ctx), clusterSet(ctx).record, reviews, async () => {
    if (hasKubeProxy(ctx.cluster)) await waitForKubeProxy(ctx, reviews)
  })

const findLosses = async (
  ctx: StepContext,
  client: KubernetesClient,
  reviews: readonly ObjectReview[],
): Promise<Loss[]> => {
  const losses = await Promise.all([
    poolLosses(client, reviews),
    findPreemptionLosses(ctx, reviews),
  ])

  return losses.flat()
}

/**
 * kube-proxy, CoreDNS, the probe, and the roles that kubeadm would create. Server-side apply can be
 * repeated.
 */
export const declareObjects: StepWork = {
  observe: (ctx) =>
    queryApi(ctx, async (client) => {
      const reviews = await reviewObjects(ctx, client, clusterSet(ctx))
      const [seen, losses] = await Promise.all([
        seenOf(client, reviews),
        findLosses(ctx, client, reviews),
      ])

      return losses.length > 0 ? { ...seen, losses } : seen
    }),
  run: async (ctx) => {
    const client = await requireApi(ctx)
    const set = clusterSet(ctx)
    if (ctx.cluster.loadBalancer) await makeMemberlistKey(client, set.objects, ctx.signal)
    await waitForCa(client, set.objects, ctx)

    const reviews = await queryApiServer(ctx, (client) => reviewObjects(ctx, client, set))
    const [loss] = ctx.acceptLoss
      ? []
      : await queryApiServer(ctx, (client) => findLosses(ctx, client, reviews))
    if (loss) throw new ProblemError(loss.problem)

    await declareClusterObjects(ctx, reviews)
  },
}
