// Which requests the API server rejects while an admission webhook is down.

import type { Webhook } from '../client/kubernetes-extension.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { type LabelSelector, matchesLabelSelector } from '../client/kubernetes-selector.js'

const nameLabel = 'kubernetes.io/metadata.name'

const hasAny = (list: readonly string[] | undefined, ...values: string[]): boolean =>
  values.some((value) => list?.includes(value))

/** The default policy is Fail. */
export const failsClosed = ({ failurePolicy }: Webhook): boolean => failurePolicy !== 'Ignore'

export const interceptsNewPods = ({ rules = [] }: Webhook): boolean =>
  rules.some(
    (rule) =>
      hasAny(rule.operations, 'CREATE', '*') &&
      hasAny(rule.apiGroups, '', '*') &&
      hasAny(rule.resources, 'pods', '*', '*/*') &&
      rule.scope !== 'Cluster',
  )

/** Only the API server can evaluate match conditions. */
export const hasMatchConditions = ({ matchConditions = [] }: Webhook): boolean =>
  matchConditions.length > 0

const usesOnlyName = ({ matchLabels = {}, matchExpressions = [] }: LabelSelector): boolean =>
  [...Object.keys(matchLabels), ...matchExpressions.map(({ key }) => key)].every(
    (key) => key === nameLabel,
  )

/**
 * Whether the selectors of a webhook match a pod. Undefined if that depends on the labels of its
 * namespace, and these are unknown.
 */
export const selectsPod = (
  { objectSelector = {}, namespaceSelector = {} }: Webhook,
  { metadata }: Pod,
  namespaceLabels: Readonly<Record<string, string>> | undefined,
): boolean | undefined => {
  if (!matchesLabelSelector(objectSelector, metadata.labels)) return false
  if (!namespaceLabels && !usesOnlyName(namespaceSelector)) return undefined

  const labels = { ...namespaceLabels, [nameLabel]: metadata.namespace ?? '' }
  return matchesLabelSelector(namespaceSelector, labels)
}
