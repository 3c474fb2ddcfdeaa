// Detects a deadlock before a drain: a pod is the only backend of an admission webhook that must
// also admit the pod's replacement.

import type { Webhook, WebhookConfiguration } from '../client/kubernetes-extension.js'
import type { Service } from '../client/kubernetes-network.js'
import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import { isPodTerminating, type Pod } from '../client/kubernetes-pod.js'
import { matchesLabelSelector } from '../client/kubernetes-selector.js'
import { failsClosed, hasMatchConditions, interceptsNewPods } from '../impact/webhooks.js'
import type { NodeClient } from './access.js'

/**
 * Whether creating a pod fails while this webhook is down. Webhooks with match conditions are
 * skipped: only the API server can evaluate those, and they usually exclude the webhook's own pods.
 */
const mustAdmitNewPods = (webhook: Webhook): boolean =>
  failsClosed(webhook) && interceptsNewPods(webhook) && !hasMatchConditions(webhook)

/** Whether the pod is the only ready backend of a webhook that must also admit its replacement. */
const blocksReplacement = async (
  client: NodeClient,
  webhook: Webhook,
  pod: Pod,
): Promise<boolean> => {
  const { clientConfig, namespaceSelector = {}, objectSelector = {} } = webhook
  const { namespace, labels = {} } = pod.metadata
  if (!clientConfig.service || clientConfig.service.namespace !== namespace) return false
  if (!matchesLabelSelector(objectSelector, labels)) return false

  const namespacePath = `/api/v1/namespaces/${namespace}`
  const service = await client.find<Service>(
    `${namespacePath}/services/${clientConfig.service.name}`,
  )
  const matchLabels = service?.spec?.selector
  if (!matchLabels || !matchesLabelSelector({ matchLabels }, labels)) return false

  const namespaceObject = await client.get<KubernetesObject>(namespacePath)
  if (!matchesLabelSelector(namespaceSelector, namespaceObject.metadata.labels ?? {})) return false

  const labelSelector = Object.entries(matchLabels)
    .map(([key, value]) => `${key}=${value}`)
    .join(',')
  const backends = await client.list<Pod>(`${namespacePath}/pods`, { labelSelector })
  const readyBackends = backends.items.filter(
    (backend) => isReady(backend) && !isPodTerminating(backend),
  )
  return readyBackends.length < 2
}

/**
 * Returns a function that names the admission webhook that evicting a pod would deadlock. After
 * such an eviction, the API server would create none of the pods that the webhook guards, until
 * somebody deletes the webhook.
 */
export const createBlockingWebhookFinder = async (
  client: NodeClient,
): Promise<(client: NodeClient, pod: Pod) => Promise<string | undefined>> => {
  const lists = await Promise.all(
    ['mutating', 'validating'].map((kind) =>
      client.list<WebhookConfiguration>(
        `/apis/admissionregistration.k8s.io/v1/${kind}webhookconfigurations`,
      ),
    ),
  )

  const webhooks = lists
    .flatMap(({ items }) => items.flatMap((item) => item.webhooks ?? []))
    .filter(mustAdmitNewPods)

  return async (currentClient, pod) => {
    for (const webhook of webhooks) {
      if (await blocksReplacement(currentClient, webhook, pod)) return webhook.name
    }

    return undefined
  }
}
