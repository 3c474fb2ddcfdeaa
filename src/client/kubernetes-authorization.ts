// The objects that grant and test permissions.

import type { KubernetesObject } from '../model/kubernetes-object.js'

export interface BindingSubject {
  apiGroup?: string
  kind: string
  name: string
  namespace?: string
}

/** A RoleBinding or a ClusterRoleBinding. */
export interface RoleBinding extends KubernetesObject {
  roleRef: { apiGroup?: string; kind?: string; name: string }
  subjects?: BindingSubject[]
}

export interface PolicyRule {
  verbs: string[]
  apiGroups?: string[]
  resources?: string[]
  resourceNames?: string[]
  nonResourceURLs?: string[]
}

/** A Role or a ClusterRole. */
export interface RbacRole extends KubernetesObject {
  rules?: PolicyRule[] | null
}

/** A SubjectAccessReview or a SelfSubjectAccessReview. */
export interface SubjectAccessReview extends KubernetesObject {
  status?: { allowed: boolean }
}
