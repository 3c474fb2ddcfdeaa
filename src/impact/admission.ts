import type { Webhook } from '../client/kubernetes-extension.js'
import type { Pod } from '../client/kubernetes-pod.js'
import type { Failure } from './failure.js'
import type { Recovery } from './report.js'
import type { ServiceEndpoints } from './services.js'
import { hasMatchConditions, interceptsNewPods, selectsPod } from './webhooks.js'

interface FailedWebhook {
  webhook: Webhook
  service: ServiceEndpoints
}

export interface Admission {
  /** Set if the API server rejects the pod (`blocked`), or may reject it (`unknown`). */
  rejection?: Recovery
  /** The latest time at which a webhook that rejected the pod has a backend scheduled again. */
  delayedUntilMs?: number
}

/** Follows the webhooks that reject new pods during a failure, until a backend returns. */
export class PodAdmission {
  readonly #webhooks: readonly FailedWebhook[]
  readonly #returned = new Map<ServiceEndpoints, Recovery>()

  constructor(private readonly failure: Failure) {
    const { index, services } = failure

    this.#webhooks = [...services, ...index.brokenWebhookServices].flatMap((service) =>
      (index.webhooks.get(service) ?? [])
        .filter(interceptsNewPods)
        .map((webhook) => ({ webhook, service })),
    )
  }

  /** Records that a replacement is scheduled. Only `automatic` and `unknown` let it start. */
  addReplacement(pod: Pod, recovery: Recovery): void {
    for (const service of this.failure.index.services.listServices(pod)) {
      if (this.#returned.get(service)?.outcome !== 'automatic')
        this.#returned.set(service, recovery)
    }
  }

  review(pod: Pod): Admission {
    const namespaceLabels = this.failure.index.namespaceLabels.get(pod.metadata.namespace)
    const admission: Admission = {}

    for (const { webhook, service } of this.#webhooks) {
      const isSelected = selectsPod(webhook, pod, namespaceLabels)
      if (isSelected === false) continue

      const backend = this.#returned.get(service)
      if (backend?.afterMs) {
        admission.delayedUntilMs = Math.max(admission.delayedUntilMs ?? 0, backend.afterMs.max)
        continue
      }

      const doubt = findDoubt(webhook, isSelected, backend)
      if (!doubt) return { rejection: describeRejection({ webhook, service }, pod) }

      admission.rejection ??= doubt
    }

    return admission
  }
}

const findDoubt = (
  webhook: Webhook,
  isSelected: true | undefined,
  backend: Recovery | undefined,
): Recovery | undefined => {
  const subject = `the webhook ${webhook.name}`

  if (!isSelected) {
    const message = `${subject} is down, and the labels that it selects namespaces by are unknown`
    return { outcome: 'unknown', reason: 'not-readable', message }
  }
  if (hasMatchConditions(webhook)) {
    const message = `${subject} is down, and rejects the replacement if its matchConditions apply`
    return { outcome: 'unknown', reason: 'conditional-webhook', message }
  }
  if (!backend) return undefined

  const message = `${subject} rejects the replacement until its own pod returns, which is uncertain`
  return { outcome: 'unknown', reason: 'admission-webhook', message }
}

const describeRejection = ({ webhook, service }: FailedWebhook, pod: Pod): Recovery => ({
  outcome: 'blocked',
  reason: 'admission-webhook',
  message: service.readyPods.includes(pod)
    ? `the webhook ${webhook.name} is down, and would have to admit its own replacement`
    : `the webhook ${webhook.name} is down, so the API server rejects the replacement`,
})
