import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import type { NodeClient } from './access.js'
import { isLeaving, type Pod } from './pods.js'
import { type LabelSelector, selects } from './selectors.js'

interface Webhook {
  name: string
  failurePolicy?: string
  clientConfig: { service?: { namespace: string; name: string } }
  rules?: { operations?: string[]; apiGroups?: string[]; resources?: string[] }[]
  namespaceSelector?: LabelSelector
  objectSelector?: LabelSelector
  matchConditions?: unknown[]
}

const hasAny = (list: readonly string[] | undefined, ...values: string[]): boolean =>
  values.some((value) => list?.includes(value))

/**
 * Conditions are expressions that only the API server evaluates. They usually exclude the pods of
 * the webhook.
 */
const guardsNewPods = ({ failurePolicy, rules = [], matchConditions = [] }: Webhook): boolean =>
  failurePolicy !== 'Ignore' &&
  matchConditions.length === 0 &&
  rules.some(
    (rule) =>
      hasAny(rule.operations, 'CREATE', '*') &&
      hasAny(rule.apiGroups, '', '*') &&
      hasAny(rule.resources, 'pods', '*', '*/*'),
  )

/**
 * Returns a function that names the admission webhook for which a pod is the only server, if that
 * webhook must also admit the successor of the pod. After the eviction, the API server would create
 * none of the pods that the webhook guards, until somebody deletes the webhook.
 */
export const blockingWebhooks = async (
  client: NodeClient,
): Promise<(pod: Pod) => Promise<string | undefined>> => {
  const lists = await Promise.all(
    ['mutating', 'validating'].map((kind) =>
      client.list<KubernetesObject & { webhooks?: Webhook[] }>(
        `/apis/admissionregistration.k8s.io/v1/${kind}webhookconfigurations`,
      ),
    ),
  )

  const webhooks = lists
    .flatMap(({ items }) => items.flatMap((item) => item.webhooks ?? []))
    .filter(guardsNewPods)

  return async ({ metadata: { namespace, labels = {} } }) => {
    const base = `/api/v1/namespaces/${namespace}`
    for (const { name, clientConfig, namespaceSelector = {}, objectSelector = {} } of webhooks) {
      if (
        !clientConfig.service ||
        clientConfig.service.namespace !== namespace ||
        !selects(objectSelector, labels)
      ) {
        continue
      }

      const service = await client.find<{ spec?: { selector?: Record<string, string> } }>(
        `${base}/services/${clientConfig.service.name}`,
      )
      const matchLabels = service?.spec?.selector
      if (!matchLabels || !selects({ matchLabels }, labels)) continue
      if (
        !selects(
          namespaceSelector,
          (await client.get<KubernetesObject>(base)).metadata.labels ?? {},
        )
      ) {
        continue
      }

      const labelSelector = Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`)
      const { items } = await client.list<Pod>(`${base}/pods`, {
        labelSelector: labelSelector.join(','),
      })
      if (items.filter((server) => isReady(server) && !isLeaving(server)).length < 2) return name
    }

    return undefined
  }
}
