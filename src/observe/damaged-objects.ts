// Finds the objects of quorate and kubeadm that were deleted, or have lost a part that a component
// needs. What somebody has added to an object is no damage.

import { mapWithConcurrency } from '../base/concurrency.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient, KubernetesObject } from '../client/kubernetes.js'
import type {
  BindingSubject,
  PolicyRule,
  RbacRole,
  RoleBinding,
} from '../client/kubernetes-authorization.js'
import type { ConfigMap } from '../client/kubernetes-config.js'
import { formatObjectName } from '../client/kubernetes-object.js'
import { builtInObjects } from '../features/addons/render/built-in.js'
import type { Cluster } from '../model/cluster.js'
import { clusterObjects } from '../render/addons.js'
import {
  buildConfigMap,
  clusterInfo,
  kubeadmConfig,
  kubeadmRbacObjects,
  kubeletConfig,
} from '../render/kubeadm-objects.js'
import { findObject } from './api-health.js'

export type Damage = { object: KubernetesObject; live: KubernetesObject | undefined } & (
  | { kind: 'missing' }
  | { kind: 'other-role' }
  | { kind: 'subjects'; subjects: BindingSubject[] }
  | { kind: 'rules'; rules: PolicyRule[] }
  | { kind: 'keys'; keys: string[] }
)

const includesOrWildcard = (values: readonly string[] = [], value: string): boolean =>
  values.includes(value) || values.includes('*')

/** Splits a rule into rules with one verb for one resource or URL. */
const splitRule = ({ verbs, apiGroups = [], resources = [], ...rest }: PolicyRule): PolicyRule[] =>
  verbs.flatMap((verb) => [
    ...(rest.nonResourceURLs ?? []).map((url) => ({ verbs: [verb], nonResourceURLs: [url] })),
    ...apiGroups.flatMap((group) =>
      resources.map((name) => ({ ...rest, verbs: [verb], apiGroups: [group], resources: [name] })),
    ),
  ])

const covers = (rule: PolicyRule, needed: PolicyRule): boolean => {
  const { resourceNames: allowedNames = [] } = rule
  const coversNames =
    allowedNames.length === 0 || needed.resourceNames?.every((name) => allowedNames.includes(name))
  const coversValues = (['verbs', 'apiGroups', 'resources', 'nonResourceURLs'] as const).every(
    (field) => (needed[field] ?? []).every((value) => includesOrWildcard(rule[field], value)),
  )

  return coversNames === true && coversValues
}

/** Such as `Group system:nodes`. */
const formatSubject = ({ kind, name, namespace }: BindingSubject): string =>
  kind === 'ServiceAccount' ? `${kind} ${namespace}/${name}` : `${kind} ${name}`

const compareBinding = (object: RoleBinding, live: RoleBinding): Damage | undefined => {
  if (object.roleRef.name !== live.roleRef.name) return { kind: 'other-role', object, live }

  // In a RoleBinding, a ServiceAccount is by default in the namespace of the binding.
  const format = (subject: BindingSubject): string =>
    formatSubject({ ...subject, namespace: subject.namespace ?? object.metadata.namespace ?? '' })
  const liveSubjects = (live.subjects ?? []).map(format)
  const subjects = (object.subjects ?? []).filter((item) => !liveSubjects.includes(format(item)))

  return subjects.length > 0 ? { kind: 'subjects', object, live, subjects } : undefined
}

const compareRole = (object: RbacRole, live: RbacRole): Damage | undefined => {
  const rules = (object.rules ?? [])
    .flatMap(splitRule)
    .filter((needed) => !live.rules?.some((rule) => covers(rule, needed)))

  return rules.length > 0 ? { kind: 'rules', object, live, rules } : undefined
}

const compareConfigMap = (object: ConfigMap, live: ConfigMap): Damage | undefined => {
  const keys = Object.keys(object.data ?? {}).filter(
    (key) => object.data?.[key] && !live.data?.[key]?.trim(),
  )

  return keys.length > 0 ? { kind: 'keys', object, live, keys } : undefined
}

/** Compares one object with its live version. Only roles, bindings and ConfigMaps are read fully. */
export const findDamage = async (
  client: KubernetesClient,
  object: KubernetesObject,
  call: CallOptions,
): Promise<Damage | undefined> => {
  const metadataOnly = !/^((Cluster)?Role(Binding)?|ConfigMap)$/.test(object.kind)
  const live = await findObject(client, object, { ...call, metadataOnly })
  if (!live) return { kind: 'missing', object, live }
  if (metadataOnly) return undefined

  if (object.kind === 'ConfigMap') return compareConfigMap(object, live)
  if (object.kind.endsWith('Role')) return compareRole(object, live)
  return compareBinding(object as RoleBinding, live as RoleBinding)
}

/** kubeadm does not run for a hosted control plane. */
const listKubeadmObjects = ({ hosted }: Cluster): KubernetesObject[] => {
  if (hosted) return []

  const configMaps = [kubeadmConfig, kubeletConfig, clusterInfo]
  return [...kubeadmRbacObjects, ...configMaps.map((map) => buildConfigMap(map, 'any value'))]
}

/** The objects that `apply` creates again, except those of the user's manifests and charts. */
export const listInstalledObjects = (cluster: Cluster): KubernetesObject[] => [
  ...clusterObjects(cluster),
  ...listKubeadmObjects(cluster),
  ...builtInObjects(cluster),
]

export const findDamagedObjects = async (
  client: KubernetesClient,
  cluster: Cluster,
  call: CallOptions,
): Promise<Damage[]> => {
  const damages = await mapWithConcurrency(listInstalledObjects(cluster), 6, (object) =>
    findDamage(client, object, call),
  )

  return damages.filter((damage) => damage !== undefined)
}

const formatRule = ({ verbs, resources, nonResourceURLs }: PolicyRule): string =>
  `${verbs} ${resources ?? nonResourceURLs}`

const describeLoss = (damage: Damage): string => {
  switch (damage.kind) {
    case 'missing':
      return 'is missing'
    case 'other-role':
      return `does not refer to the role ${(damage.object as RoleBinding).roleRef.name}`
    case 'subjects':
      return `lacks the ${damage.subjects.map(formatSubject).join(' and the ')}`
    case 'rules':
      return `does not allow to ${damage.rules.map(formatRule).join(', ')}`
    case 'keys':
      return `has no value for ${damage.keys.join(' and ')}`
  }
}

/** Such as `ClusterRoleBinding kubeadm:kubelet-bootstrap is missing`. */
export const describeDamage = (damage: Damage): string =>
  `${formatObjectName(damage.object)} ${describeLoss(damage)}`
