// The steps that apply quorate's own Kubernetes objects and the network plugin. Each object is
// first "reviewed": compared with its live and last applied versions, to find manual edits.

import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { ConfigMap } from '../client/kubernetes-config.js'
import type { Controller } from '../client/kubernetes-controller.js'
import { isTransient } from '../client/kubernetes-error.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { parseManifestObjects } from '../config/manifest.js'
import { queryApiServer } from '../drain/access.js'
import { ensureMemberlistKey } from '../features/addons/steps/memberlist-key.js'
import { findPoolLosses } from '../features/addons/steps/pool-losses.js'
import { hasKubeProxy } from '../model/node.js'
import type { Loss } from '../model/plan.js'
import { ProblemError, problemError } from '../model/problem.js'
import { clusterObjects } from '../render/addons.js'
import { corednsObjects } from '../render/coredns.js'
import { caAnnotation } from '../render/files-annotation.js'
import { observeThroughApi, requireApi } from './api-access.js'
import type { StepContext } from './context.js'
import { findPreemptionLosses } from './coredns/preemption.js'
import {
  applyReviewedObjects,
  type ObjectReview,
  type ObjectSet,
  observeReviewedObjects,
  reviewObjects,
} from './edits/managed-objects.js'
import { findNodesBlockingKubeProxy, waitForKubeProxy } from './kube-proxy-rollout.js'
import type { StepStatus, StepWork } from './step.js'

export const pluginRecord = { namespace: 'kube-system', name: 'quorate-written-plugin' }

/** Returns the objects in the manifest of the user's network plugin. */
const buildPluginObjectSet = ({ cluster: { network } }: StepContext): ObjectSet => ({
  record: pluginRecord,
  objects: network.plugin.kind === 'manifest' ? parseManifestObjects(network.plugin.text) : [],
  findClusterFileField: () => 'spec.network.plugin.manifest',
})

/**
 * Applies the manifest of the user's network plugin, and restores what was deleted. Without a
 * network plugin, nodes do not become Ready.
 */
export const applyNetworkPlugin: StepWork = {
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const reviews = await reviewObjects(ctx, client, buildPluginObjectSet(ctx))
      return observeReviewedObjects(client, reviews)
    }),
  run: async (ctx) => {
    const objectSet = buildPluginObjectSet(ctx)
    const reviews = await queryApiServer(ctx, (client) => reviewObjects(ctx, client, objectSet))
    await applyReviewedObjects(ctx, await requireApi(ctx), objectSet.record, reviews)
  },
}

const listDesiredObjects = ({
  cluster,
  reissuedCaCertificates = [],
}: StepContext): KubernetesObject[] => {
  const objects = clusterObjects(cluster)
  if (reissuedCaCertificates.length === 0) return objects

  return objects.map((object) => withCaAnnotation(object, reissuedCaCertificates))
}

/**
 * Annotates the pod template of a workload that uses the API, so that reissued CA certificates
 * cause a rolling update. Some pods read the CA only at startup. Other objects are returned
 * unchanged.
 */
export const withCaAnnotation = (
  object: Controller,
  certificates: readonly string[],
): KubernetesObject => {
  const spec = object.spec
  if (!spec?.template?.spec?.serviceAccountName) return object

  const { metadata } = spec.template
  const annotations = { ...metadata?.annotations, ...caAnnotation(certificates) }
  return {
    ...object,
    spec: { ...spec, template: { ...spec.template, metadata: { ...metadata, annotations } } },
  }
}

/**
 * Waits until kube-controller-manager has published the reissued CA certificates in the namespaces
 * of the objects. A pod that started earlier would trust only the previous certificate.
 */
const waitForCa = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  ctx: StepContext,
): Promise<void> => {
  const { reissuedCaCertificates = [], signal } = ctx
  if (reissuedCaCertificates.length === 0) return

  const isPublished = async (namespace: string): Promise<true | undefined> => {
    const configMap = await client.find<ConfigMap>(
      `/api/v1/namespaces/${namespace}/configmaps/kube-root-ca.crt`,
    )
    // A new namespace gets the current certificates from the start.
    if (!configMap) return true

    const caBundle = configMap.data?.['ca.crt']
    return (
      reissuedCaCertificates.every((certificate) => caBundle?.includes(certificate)) || undefined
    )
  }

  const namespaces = new Set(objects.flatMap(({ metadata }) => metadata.namespace ?? []))
  for (const namespace of namespaces) {
    await until(
      {
        waitsFor: `the namespace ${namespace} to receive the new CA certificate`,
        everyMs: 500,
        withinMs: 120_000,
        signal,
        isTransient,
      },
      () => isPublished(namespace),
      () => {
        throw problemError('unexpected-step-error', {
          reason: `the namespace ${namespace} has not received the new CA certificate`,
        })
      },
    )
  }
}

/** Maps an object and one of its fields to the cluster file field that sets it. */
const clusterFileFields: Readonly<Record<string, string>> = {
  'Deployment kube-system/coredns spec.replicas': 'spec.dns.replicas',
  'ConfigMap kube-system/coredns data.Corefile': 'spec.dns.stubDomains or spec.dns.upstreams',
  'ConfigMap kube-system/kube-proxy data.config.conf': 'spec.kubeProxy.config',
  'IPAddressPool metallb-system/quorate spec.addresses': 'spec.loadBalancer.addressPool',
}

const findClusterFileField = (objectName: string, path: string): string | undefined => {
  if (objectName === 'Deployment kube-system/coredns' && path.includes('.resources.')) {
    return 'spec.dns.resources'
  }

  return clusterFileFields[`${objectName} ${path}`]
}

/** Returns all objects that quorate itself declares in the cluster. */
export const buildClusterObjectSet = (ctx: StepContext): ObjectSet => ({
  record: { namespace: 'kube-system', name: 'quorate-written' },
  objects: listDesiredObjects(ctx),
  // Stand-ins for a missing record. The Corefile of earlier quorate versions can be reconstructed,
  // because it depended only on the DNS domain, which cannot change.
  assumed: [
    ...(ctx.adopted?.objects ?? []),
    ...corednsObjects({ ...ctx.cluster, dns: { replicas: ctx.cluster.dns.replicas } }).filter(
      ({ kind }) => kind === 'ConfigMap',
    ),
  ],
  findClusterFileField,
})

/** Applies reviewed cluster objects. Deployments roll out only after kube-proxy has. */
export const declareClusterObjects = async (
  ctx: StepContext,
  reviews: readonly ObjectReview[],
): Promise<void> => {
  const client = await requireApi(ctx)

  await applyReviewedObjects(ctx, client, buildClusterObjectSet(ctx).record, reviews, async () => {
    if (hasKubeProxy(ctx.cluster)) await waitForKubeProxy(ctx, reviews)
  })
}

const findLosses = async (
  ctx: StepContext,
  client: KubernetesClient,
  reviews: readonly ObjectReview[],
): Promise<Loss[]> => {
  const losses = await Promise.all([
    findPoolLosses(client, reviews),
    findPreemptionLosses(ctx, reviews),
  ])

  return losses.flat()
}

/** An interrupted command can leave all objects applied, and kube-proxy only partly replaced. */
const observeRollout = async (
  client: KubernetesClient,
  reviews: readonly ObjectReview[],
): Promise<StepStatus> => {
  const status = await observeReviewedObjects(client, reviews)
  if (status.state !== 'done') return status

  const nodes = await findNodesBlockingKubeProxy(client, reviews)
  if (nodes.length === 0) return status

  const reason = `the rollout of kube-proxy is held up by ${nodes.join(', ')} (not Ready)`
  return { ...status, state: 'todo', reason }
}

/**
 * Applies kube-proxy, CoreDNS, the probe pods, and the roles that kubeadm would create. The step
 * uses server-side apply, so it is safe to repeat.
 */
export const declareObjects: StepWork = {
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const reviews = await reviewObjects(ctx, client, buildClusterObjectSet(ctx))
      const [status, losses] = await Promise.all([
        observeRollout(client, reviews),
        findLosses(ctx, client, reviews),
      ])

      return losses.length > 0 ? { ...status, losses } : status
    }),
  run: async (ctx) => {
    const objectSet = buildClusterObjectSet(ctx)
    if (ctx.cluster.loadBalancer) {
      await queryApiServer(ctx, (client) =>
        ensureMemberlistKey(client, objectSet.objects, ctx.signal),
      )
    }

    await waitForCa(await requireApi(ctx), objectSet.objects, ctx)

    const reviews = await queryApiServer(ctx, (client) => reviewObjects(ctx, client, objectSet))
    if (!ctx.acceptLoss) {
      const [loss] = await queryApiServer(ctx, (client) => findLosses(ctx, client, reviews))
      if (loss) throw new ProblemError(loss.problem)
    }

    await declareClusterObjects(ctx, reviews)
  },
}
