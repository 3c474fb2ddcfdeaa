// The objects that extend the API server: admission webhooks, aggregated APIs and custom resources.

import type { Condition, KubernetesObject } from '../model/kubernetes-object.js'
import type { LabelSelector } from './kubernetes-selector.js'

export interface ServiceReference {
  namespace: string
  name: string
}

export interface Webhook {
  name: string
  failurePolicy?: string
  clientConfig: { service?: ServiceReference }
  rules?: { operations?: string[]; apiGroups?: string[]; resources?: string[]; scope?: string }[]
  namespaceSelector?: LabelSelector
  objectSelector?: LabelSelector
  matchConditions?: unknown[]
}

/** A MutatingWebhookConfiguration or a ValidatingWebhookConfiguration. */
export interface WebhookConfiguration extends KubernetesObject {
  webhooks?: Webhook[]
}

export interface ApiService extends KubernetesObject {
  spec?: { group?: string; service?: ServiceReference | null }
  status?: { conditions?: Condition[] }
}

export interface CustomResourceDefinition extends KubernetesObject {
  spec: { group: string; names: { kind: string } }
}
