// An add-on's webhook configurations normally change last, after their backends. But a webhook
// that fails closed and is down rejects the writes before that, including the add-on's records.
// Webhooks are never called for webhook configurations, so these can change first.

import { isDeepStrictEqual } from 'node:util'
import { mapWithConcurrency } from '../../../base/concurrency.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { isWebhookFailure } from '../../../client/kubernetes-error.js'
import type { Webhook } from '../../../client/kubernetes-extension.js'
import type { EndpointSlice } from '../../../client/kubernetes-network.js'
import { queryApiServer } from '../../../drain/access.js'
import type { StepContext } from '../../../steps/context.js'
import { type AddonOwner, getFieldManager } from './owners.js'

/** An object that an add-on creates, updates or, without `desired`, deletes. */
interface ObjectChange {
  live?: KubernetesObject | undefined
  desired?: KubernetesObject
}

/** Longer than the 30 s that a webhook may take to time out. */
const dryRunTimeoutMs = 35_000

/** quorate and helm keep their records in Secrets. */
const buildSampleRecord = (namespace: string): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'quorate-check', namespace },
})

const hasNoBackend = async (
  client: KubernetesClient,
  { clientConfig: { service } }: Webhook,
): Promise<boolean> => {
  if (!service) return false

  const { items } = await client.list<EndpointSlice>(
    `/apis/discovery.k8s.io/v1/namespaces/${service.namespace}/endpointslices`,
    { labelSelector: `kubernetes.io/service-name=${service.name}` },
  )
  const endpoints = items.flatMap((slice) => slice.endpoints ?? [])
  return items.length > 0 && endpoints.every(({ conditions }) => conditions?.ready === false)
}

/** Whether one of the webhooks has no ready pod, or cannot be called for one of these writes. */
const isAnyDown = async (
  client: KubernetesClient,
  webhooks: readonly Webhook[],
  writes: readonly KubernetesObject[],
): Promise<boolean> => {
  for (const webhook of webhooks) {
    if (await hasNoBackend(client, webhook)) return true
  }

  let isDown = false
  await mapWithConcurrency(writes, 8, async (object) => {
    if (isDown) return

    await client
      .apply(object, { dryRun: true, deadlineMs: dryRunTimeoutMs })
      .catch((error: unknown) => {
        // The real request reports any other failure.
        if (!(error instanceof ApiError)) return discardError(error)
        isDown ||= webhooks.some(({ name }) => isWebhookFailure(error, name))
      })
  })

  return isDown
}

const listFailClosedWebhooks = ({ live }: ObjectChange): Webhook[] => {
  if (!live?.kind.endsWith('WebhookConfiguration')) return []

  const webhooks = (live.webhooks ?? []) as Webhook[]
  return webhooks.filter(({ failurePolicy }) => failurePolicy !== 'Ignore')
}

/** False for an invalid configuration, which is reported in its usual turn. */
const altersWebhooks = async (
  client: KubernetesClient,
  { live, desired }: ObjectChange,
  manager: string,
): Promise<boolean> => {
  if (!desired) return true

  const result = await client.apply(desired, { manager, dryRun: true }).catch(fallBackTo(live))
  return !isDeepStrictEqual(result?.webhooks, live?.webhooks)
}

/**
 * Makes those of `changes` that correct or delete the configuration of a webhook that is down. A
 * webhook that the add-on leaves as it is stays in force.
 */
export const changeBrokenWebhooks = async (
  ctx: StepContext,
  owner: AddonOwner,
  changes: readonly ObjectChange[],
  releaseNamespace = 'kube-system',
): Promise<void> => {
  const manager = getFieldManager(owner)
  const candidates = changes.filter((change) => listFailClosedWebhooks(change).length > 0)
  const isAltered = await mapWithConcurrency(candidates, 8, (change) =>
    queryApiServer(ctx, (client) => altersWebhooks(client, change, manager)),
  )
  const webhookChanges = candidates.filter((_, i) => isAltered[i])
  if (webhookChanges.length === 0) return

  // A rejection names only the first webhook that fails, so those of an add-on change together.
  const webhooks = webhookChanges.flatMap(listFailClosedWebhooks)
  const records = [...new Set(['kube-system', releaseNamespace])].map(buildSampleRecord)
  const writes = [...records, ...changes.flatMap(({ desired }) => desired ?? [])]
  if (!(await queryApiServer(ctx, (client) => isAnyDown(client, webhooks, writes)))) return

  const text = `a webhook of ${owner} is down, so its configuration changes first`
  ctx.emit({ type: 'note', level: 'info', text })

  for (const { live, desired } of webhookChanges) {
    await queryApiServer(ctx, async (client) => {
      if (desired) await client.apply(desired, { manager })
      else if (live) await client.delete(await client.getObjectPath(live))
    })
  }
}
