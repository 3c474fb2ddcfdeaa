import type { KubernetesObject } from './kubernetes-object.js'

export interface Requirement {
  key: string
  operator: 'In' | 'NotIn' | 'Exists' | 'DoesNotExist' | 'Gt' | 'Lt'
  values?: string[]
}

export interface LabelSelector {
  matchLabels?: Record<string, string>
  matchExpressions?: Requirement[]
}

export interface NodeSelector {
  nodeSelectorTerms: { matchExpressions?: Requirement[]; matchFields?: Requirement[] }[]
}

const isMet = ({ operator, values = [] }: Requirement, value: string | undefined): boolean => {
  if (value === undefined) return operator === 'DoesNotExist' || operator === 'NotIn'
  if (operator === 'Gt') return Number(value) > Number(values[0])
  if (operator === 'Lt') return Number(value) < Number(values[0])
  if (operator === 'In') return values.includes(value)
  if (operator === 'NotIn') return !values.includes(value)

  return operator === 'Exists'
}

/**
 * Whether a label selector matches these labels. A selector without conditions matches everything.
 */
export const matchesLabelSelector = (
  { matchLabels = {}, matchExpressions = [] }: LabelSelector,
  labels: Readonly<Record<string, string>> = {},
): boolean =>
  Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
  matchExpressions.every((requirement) => isMet(requirement, labels[requirement.key]))

/** Whether any term of the selector matches the node. Without a selector, every node matches. */
export const matchesNodeSelector = (
  selector: NodeSelector | undefined,
  { metadata: { name, labels } }: KubernetesObject,
): boolean =>
  selector === undefined ||
  selector.nodeSelectorTerms.some(
    ({ matchExpressions = [], matchFields = [] }) =>
      matchesLabelSelector({ matchExpressions }, labels) &&
      matchesLabelSelector({ matchExpressions: matchFields }, { 'metadata.name': name }),
  )
